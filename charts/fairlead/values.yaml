# Name of the FairleadCluster and prefix of all resource names. Defaults to the release name.
name: ""

# The FairleadCluster spec. Any field can be set; docs/kubernetes/fields.md describes the effect of changing each.
#
# The defaults suit a trial. For data that matters, start from these values:
#
#   spec:
#     autoCompaction: {retention: 1h}
#     storage: {size: 6Gi, reclaim: Retain}
#     resources:
#       requests: {cpu: 250m, memory: 1Gi}
#       limits: {memory: 1Gi}
#     bootstrap: {restoreIfExists: true}
#     backup:
#       store:
#         s3: {bucket: backups, region: eu-central-1, credentialsSecret: s3}
#         encryptionKeySecret: backup-key
#   backupSchedules:
#     hourly: {schedule: "17 * * * *", retention: {last: 24, daily: 7}}
#
spec:
  # replicas: 3  # Voting members, 0 to 7. If unset, the cluster starts with 3 and `kubectl scale` controls the size.
  # image: registry.example.com/fairlead:0.3.0  # Defaults to the operator's serverImage.
  # resources:  # Per member.
  #   requests: {cpu: 250m, memory: 1Gi}
  #   limits: {memory: 1Gi}
  storage:
    # size: 6Gi  # Volume size per member. If unset, the cluster starts with 1Gi and kubectl controls the size.
    # storageClassName: fast  # If unset, the default StorageClass is used.
    reclaim: Delete  # Deleting the FairleadCluster deletes its volumes and data. Retain keeps them.
    fixPermissions: false  # If true, a root container sets the volume's owner. Use it if volumes ignore fsGroup.
  # autoCompaction:  # If unset, history grows until writes fail, unless clients compact, as kube-apiserver does.
  #   mode: Periodic  # or Revision
  #   retention: 1h  # or a number of revisions, in quotes
  tls:
    mode: Auto  # Creates a CA for the cluster; clients need the Secret NAME-client. "Off" (in quotes) disables TLS.
  deletionProtection: false  # If true, the API server rejects deletion of the FairleadCluster.
  bootstrap:
    mode: Static  # How the initial members discover each other. Restore starts from the latest backup in the store.
    # restoreIfExists: true  # A recreated cluster starts from its retained volumes or its latest backup.
  # backup:  # docs/kubernetes/backup.md
  #   store:
  #     s3: {bucket: backups, region: eu-central-1, credentialsSecret: s3}
  #     encryptionKeySecret: backup-key

# FairleadBackupSchedules to create. Each key is a name suffix, and each value is a spec without clusterRef.
backupSchedules: {}
#   hourly: {schedule: "17 * * * *", verify: Restore, verifyEvery: 24, retention: {last: 24, daily: 7}}

# Keep the FairleadCluster, its members and its data on `helm uninstall`. All other resources are deleted, including the
# NetworkPolicy and the backup schedules.
keepOnUninstall: true

# Create a PodMonitor for prometheus-operator. The job is NAMESPACE/NAME-etcd because etcd's alert rules match "etcd".
podMonitor:
  enabled: false
  labels: {}  # Must match the selector of your Prometheus.

# Create alerts for corrupt data, fenced members and low memory. They cover every cluster that Prometheus scrapes, so
# enable them in only one release.
prometheusRule:
  enabled: false
  labels: {}  # Must match the selector of your Prometheus.

# Create a ConfigMap with the dashboard for the Grafana sidecar. One dashboard covers all clusters.
dashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"

# Restrict ingress to the members. Other members, the operator, its Jobs and the proxies are always allowed, and so is
# the cluster that spec.replication.source.clusterRef names.
networkPolicy:
  enabled: false
  clientsFrom:  # A list of NetworkPolicyPeers. An empty list denies all. Defaults to all pods in this namespace.
    - podSelector: {}
  metricsFrom:  # The same for the metrics port. Defaults to all pods.
    - namespaceSelector: {}
  operatorNamespace: fairlead-system
  # Other FairleadClusters that replicate from this one, as a list of {name: NAME, namespace: NAMESPACE}. If another
  # operator manages one of them, add operatorNamespace to its entry.
  standbys: []
  # With the bootstrap mode JoinExisting, a list of NetworkPolicyPeers for the members that are taken over. They may use
  # the peer port. Defaults to clientsFrom. Set it to [] when the takeover has finished.
  existingMembers: null
  # Enable this if the namespace denies egress by default. It lets members and proxies reach the members and DNS, and
  # lets members reach what their bootstrap mode needs. Jobs, the archiver and the replicator may reach any address,
  # because they need the backup store and the source.
  egress: false
  extraEgress: []  # More NetworkPolicyEgressRules for the members. They apply if egress is true.

# Run a gRPC proxy on every node, exposed by the Service NAME-proxy. It coalesces watches on the same keys, tracks
# membership changes, and also forwards HTTP requests for /v2/keys and the JSON gateway.
proxy:
  enabled: false
  image: ""  # Defaults to spec.image, or else to fairlead from imageRegistry, tagged with the chart's appVersion.
  # A Secret with tls.crt, tls.key and ca.crt. Required if TLS is enabled with a mode other than Auto. The certificate
  # must not have a common name.
  certificateSecret: ""
  args: []  # Extra flags for `fairlead grpc-proxy start`, such as --namespace=team-a/
  resources:
    requests:
      cpu: 20m
      memory: 32Mi
  nodeSelector: {}
  tolerations: []

# These apply only to the proxies. For members, set them in the operator chart.
imageRegistry: localhost
imagePullSecrets: []  # a list of {name: NAME}
