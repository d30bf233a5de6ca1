# Backs up the cluster "demo" to a volume every day. To survive the loss of the Kubernetes cluster, name a bucket
# in the cluster's spec.backup.store instead, which a recreated cluster also checks: see docs/kubernetes/backup.md.
apiVersion: fairlead.io/v1alpha1
kind: FairleadBackupSchedule
metadata:
  name: demo
spec:
  clusterRef: {name: demo}
  schedule: "30 2 * * *"
  immediate: true
  store:
    volume: {claimName: demo-backups}
  retention: {daily: 7, weekly: 4}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: demo-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 4Gi}
