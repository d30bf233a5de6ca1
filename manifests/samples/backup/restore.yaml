# Checks that the latest backup from schedule.yaml can be restored. Apply it after the first backup has completed.
# To replace the data of the cluster "demo", delete this object and recreate it without dryRun.
apiVersion: fairlead.io/v1alpha1
kind: FairleadRestore
metadata:
  name: demo
spec:
  clusterRef: {name: demo}
  id: restore-1    # After this ID has been restored, applying the file again has no effect.
  dryRun: true
  source:
    store:
      volume: {claimName: demo-backups}
