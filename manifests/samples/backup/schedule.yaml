# Daily backups of the cluster demo on a volume. A bucket also survives the loss of this Kubernetes: docs/kubernetes/backup.md.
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
