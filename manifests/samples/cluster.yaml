# Three members with 1 GiB of storage each. `kubectl get flc demo` shows the status. Client credentials are in the Secret demo-client.
apiVersion: fairlead.io/v1alpha1
kind: FairleadCluster
metadata:
  name: demo
spec:
  replicas: 3
  bootstrap:
    restoreIfExists: true    # A recreated cluster starts from its retained volumes or its latest backup.
  autoCompaction:
    retention: 1h    # How much history to keep. Not needed if clients compact, as kube-apiserver does.
  tls:
    mode: Auto    # Creates a CA for the cluster. Without this block, TLS is disabled.
  storage:
    size: 1Gi
    reclaim: Retain    # The volumes outlive the cluster. With Delete, deleting the cluster also deletes its data.
    # hostPath volumes, the usual default on single-node clusters, ignore fsGroup. Omit this for other storage.
    fixPermissions: true
