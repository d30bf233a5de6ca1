# Registry for the operator and server images.
imageRegistry: localhost

image:
  registry: ""  # Overrides imageRegistry for the operator image only.
  repository: fairlead-operator
  tag: ""  # Defaults to the chart's appVersion.

# Server image for clusters that do not set spec.image. imageRegistry is prepended unless the name includes a registry.
# Defaults to fairlead, tagged with the chart's appVersion.
serverImage: ""

# Image pull Secrets, as a list of {name: NAME}. Member pods also use them, so they must exist in the namespace of each
# cluster too.
imagePullSecrets: []

# One replica is the leader and the others are on standby. With more than one, the chart adds a PodDisruptionBudget and
# preferred pod anti-affinity.
replicas: 2

# Restricts the operator to one namespace, using a Role. If empty, it watches all namespaces, using a ClusterRole.
watchNamespace: ""

crds:
  # Install the CRDs and the admission policy that enforces spec.deletionProtection. Set this to false for a second
  # operator in the same Kubernetes cluster.
  install: true
  # Keep the CRDs, and therefore the clusters, on `helm uninstall`. If false, uninstalling deletes every
  # FairleadCluster. Delete them first, while the operator can still clean up.
  keep: true

# Add Fairlead's resources to the built-in view, edit and admin roles. Requires crds.install.
aggregatedRoles: true

# Allow the operator to set the reclaim policy of PersistentVolumes to Retain, so that protected data survives the
# deletion of its namespace. Has no effect if watchNamespace is set.
protectVolumes: true

resources:
  requests:
    cpu: 20m
    memory: 32Mi
  limits:
    memory: 256Mi

nodeSelector: {}
tolerations: []
affinity: {}  # Replaces the default pod anti-affinity.
priorityClassName: ""
podAnnotations: {}
podLabels: {}
podSecurityContext:  # Set to null on platforms that assign the IDs, such as OpenShift.
  runAsUser: 65532
  runAsGroup: 65532

serviceAccount:
  annotations: {}

# Create a headless Service for the `metrics` port of each replica. The PodMonitor does not need it.
metricsService:
  enabled: false

# Create a PodMonitor for prometheus-operator instead of the prometheus.io/scrape annotations.
podMonitor:
  enabled: false
  labels: {}  # Must match the selector of your Prometheus.

# Create alerts for overdue or failed backups, failed restore tests, and clusters that are stalled, are low on space,
# or started empty although data of a previous cluster exists.
prometheusRule:
  enabled: false
  labels: {}  # Must match the selector of your Prometheus.

# Create a ConfigMap with the backup dashboard for the Grafana sidecar.
dashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"

# Allow ingress only to the metrics port, and only from metricsFrom. Kubelet probes are not affected.
networkPolicy:
  enabled: false
  metricsFrom:  # A list of NetworkPolicyPeers. An empty list denies all.
    - namespaceSelector: {}
