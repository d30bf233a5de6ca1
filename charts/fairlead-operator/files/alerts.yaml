# Prometheus alert rules for FairleadBackupSchedules and FairleadClusters. An operator failover does not reset them.
groups:
  - name: fairlead-backups
    rules:
      - alert: FairleadBackupOverdue
        expr: time() - max without (instance, pod) (fairlead_operator_backup_due_timestamp_seconds) > 3600
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A backup of {{ $labels.name }} is more than an hour overdue."
          description: "Run `kubectl describe flbs/{{ $labels.schedule }}` for details."
      - alert: FairleadBackupFailed
        expr: max without (instance, pod) (fairlead_operator_backup_last_failed) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The last backup of {{ $labels.name }} failed."
          description: "Run `kubectl describe flbs/{{ $labels.schedule }}` for details."
      - alert: FairleadBackupKeyMissing
        expr: max without (instance, pod) (fairlead_operator_backups_without_key) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Backups of {{ $labels.name }} are encrypted with a key that is no longer in the Secret."
          description: "Run `kubectl describe flbs/{{ $labels.schedule }}` for details."
      - alert: FairleadRestoreDrillFailed
        expr: min without (instance, pod) (fairlead_operator_backup_drill_succeeded) == 0
        labels:
          severity: critical
        annotations:
          summary: "A backup of {{ $labels.name }} could not be restored."
          description: "Run `kubectl describe flbs/{{ $labels.schedule }}` for details."
  - name: fairlead-clusters
    rules:
      # All other alerts here depend on the leader's metrics, and are silent without them.
      - alert: FairleadOperatorAbsent
        expr: absent(fairlead_operator_leader == 1)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No Fairlead operator is active, so clusters are not repaired and scheduled backups do not run."
          description: "Check that the operator's pods are running, and that Prometheus scrapes them."
      - alert: FairleadClusterStalled
        expr: max without (instance, pod) (fairlead_operator_cluster_condition{type="Stalled",status="True"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.name }} is stalled and needs manual intervention."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details. See docs/kubernetes/conditions.md."
      - alert: FairleadClusterLowOnSpace
        expr: max without (instance, pod) (fairlead_operator_cluster_condition{type="SpaceAvailable",status="False"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.name }} is low on space or out of space."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details. See docs/kubernetes/runbooks.md#volume-full."
      - alert: FairleadClusterStartedEmpty
        expr: max without (instance, pod) (fairlead_operator_cluster_condition{type="EarlierData",status="True"}) == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.name }} may lack data that a volume or a backup has; see its condition EarlierData."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details. See docs/kubernetes/runbooks.md#earlier-data."
      - alert: FairleadReplicationUnhealthy
        expr: max without (instance, pod, status) (fairlead_operator_cluster_condition{type="Replicating",status!="True"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.name }} lags behind its source or cannot reach it."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details."
      - alert: FairleadTwoPrimaries
        expr: max without (instance, pod) (fairlead_operator_two_primaries) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.name }} and its source both accept writes."
          description: "Keep the clients away from one of them. See docs/kubernetes/standby.md#make-a-cluster-a-standby-again."
      - alert: FairleadPairUnhealthy
        expr: max without (instance, pod, status) (fairlead_operator_cluster_condition{type="PairHealthy",status!="True"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.name }} and its source do not protect each other."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details."
      - alert: FairleadEarlierDataUnknown
        expr: max without (instance, pod) (fairlead_operator_cluster_condition{type="EarlierData",status="Unknown"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.name }} may have started empty, because its backup store cannot be read."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details. See docs/kubernetes/runbooks.md#earlier-data."
      - alert: FairleadArchiveLagging
        expr: max without (instance, pod) (fairlead_operator_cluster_condition{type="Archiving",status="False"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Recent writes of {{ $labels.name }} are not being archived."
          description: "Run `kubectl fairlead why -n {{ $labels.namespace }} {{ $labels.name }}` for details."
      - alert: FairleadArchiveGap
        expr: time() - max without (instance, pod) (fairlead_operator_archive_last_gap_timestamp_seconds) < 3600
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A recent period of {{ $labels.name }} cannot be restored."
          description: "Run `fairleadctl snapshot list` for the recoverable windows. See docs/continuous-backup.md."
