# For `promtool test rules`: each alert of the operator's chart fires for the schedule `bad`, in time, and not for `good`.
rule_files: [../../charts/fairlead-operator/files/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: fairlead_operator_leader, values: 1x120}
      - {series: 'fairlead_operator_backup_due_timestamp_seconds{schedule="bad"}', values: 600x120}
      - {series: 'fairlead_operator_backup_due_timestamp_seconds{schedule="good"}', values: 600+60x120}
      - {series: 'fairlead_operator_backup_last_failed{schedule="bad"}', values: 0x9 1x110}
      - {series: 'fairlead_operator_backup_last_failed{schedule="good"}', values: 0x120}
      - {series: 'fairlead_operator_backups_without_key{schedule="bad"}', values: 0x9 2x110}
      - {series: 'fairlead_operator_backups_without_key{schedule="good"}', values: 0x120}
      - {series: 'fairlead_operator_backup_drill_succeeded{schedule="bad"}', values: 1x9 0x110}
      - {series: 'fairlead_operator_backup_drill_succeeded{schedule="good"}', values: 1x120}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: count by (alertname, schedule) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="FairleadBackupFailed", schedule="bad"}', value: 1}
          - {labels: '{alertname="FairleadBackupKeyMissing", schedule="bad"}', value: 1}
          - {labels: '{alertname="FairleadRestoreDrillFailed", schedule="bad"}', value: 1}
      - expr: count by (schedule) (ALERTS{alertstate="firing", alertname="FairleadBackupOverdue"})
        eval_time: 80m
        exp_samples: [{labels: '{schedule="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: fairlead_operator_leader, values: 1x120}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="Stalled",status="True"}', values: 1x10}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="Stalled",status="Unknown"}', values: 1x10}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="SpaceAvailable",status="False"}', values: 1x10}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="SpaceAvailable",status="Unknown"}', values: 1x10}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="EarlierData",status="True"}', values: 1x10}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="EarlierData",status="Unknown"}', values: 1x10}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{name="bad"}', value: 3}]
  - interval: 1m
    input_series:
      - {series: fairlead_operator_leader, values: 1x120}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="Replicating",status="False"}', values: 1x120}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="Replicating",status="True"}', values: 1x120}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="Archiving",status="False"}', values: 1x120}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="Archiving",status="True"}', values: 1x120}
      - {series: 'fairlead_operator_archive_last_gap_timestamp_seconds{name="bad"}', values: 6000x120}
      - {series: 'fairlead_operator_archive_last_gap_timestamp_seconds{name="good"}', values: 0x120}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples: [{labels: '{name="bad"}', value: 3}]
  - interval: 1m
    input_series:
      - {series: fairlead_operator_leader, values: 1x40}
      - {series: 'fairlead_operator_two_primaries{name="bad"}', values: 1x40}
      - {series: 'fairlead_operator_two_primaries{name="good"}', values: 0x40}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="PairHealthy",status="Unknown"}', values: 1x40}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="PairHealthy",status="True"}', values: 1x40}
      - {series: 'fairlead_operator_cluster_condition{name="bad",type="EarlierData",status="Unknown"}', values: 1x40}
      - {series: 'fairlead_operator_cluster_condition{name="good",type="EarlierData",status="False"}', values: 1x40}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{name="bad"}', value: 3}]
  - interval: 1m
    input_series:
      - {series: 'fairlead_operator_leader{pod="a"}', values: 1x10 stale}
      - {series: 'fairlead_operator_leader{pod="b"}', values: 0x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="FairleadOperatorAbsent"}', value: 1}]
