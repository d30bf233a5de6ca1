# Replaces the data of the cluster demo by the newest backup of schedule.yaml.
apiVersion: fairlead.io/v1alpha1
kind: FairleadRestore
metadata:
  name: demo
spec:
  clusterRef: {name: demo}
  source:
    store:
      volume: {claimName: demo-backups}
