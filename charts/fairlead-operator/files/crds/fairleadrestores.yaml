# FairleadRestore (flr): restores a cluster from a snapshot.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadrestores.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadRestore
    listKind: FairleadRestoreList
    plural: fairleadrestores
    singular: fairleadrestore
    shortNames: [flr]
    categories: [fairlead]
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    additionalPrinterColumns:
    - {name: Cluster, type: string, jsonPath: .spec.clusterRef.name}
    - {name: Complete, type: string, jsonPath: '.status.conditions[?(@.type=="Complete")].status'}
    - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Complete")].reason'}
    - {name: Revision, type: integer, jsonPath: .status.snapshot.revision}
    - {name: Keys, type: integer, jsonPath: .status.snapshot.keys}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    - {name: Location, type: string, jsonPath: .status.snapshot.location, priority: 1}
    schema:
      openAPIV3Schema:
        description: Replaces the data of a FairleadCluster with a snapshot. The volumes of the previous members are retained.
        type: object
        required: [spec]
        x-kubernetes-validations:
        - rule: "self.metadata.name.size() <= 63"
          message: "metadata.name must have at most 63 characters"
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            required: [clusterRef]
            x-kubernetes-validations:
            - rule: "self == oldSelf"
              message: "a restore cannot be changed: delete it and create another one"
            properties:
              clusterRef:
                type: object
                required: [name]
                properties:
                  name: {type: string, maxLength: 63, pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?$', description: Name of the FairleadCluster in the same namespace.}
              source:
                description: The data to restore. Defaults to the cluster's newest data in its spec.backup.store, which is the newest undamaged backup or the end of the continuous backup.
                type: object
                x-kubernetes-validations:
                - rule: "[has(self.backup), has(self.dataVolume), has(self.store) || has(self.path)].filter(given, given).size() <= 1"
                  message: "only one source may be set: backup, dataVolume, or store and path"
                - rule: "[has(self.time), has(self.revision), has(self.backup) || has(self.dataVolume)].filter(given, given).size() <= 1"
                  message: "time and revision exclude each other, and do not apply to backup or dataVolume"
                - rule: "!has(self.timeline) || !(has(self.backup) || has(self.dataVolume))"
                  message: "timeline does not apply to backup or dataVolume"
                properties:
                  backup: {type: string, minLength: 1, maxLength: 63, description: Name of a FairleadBackup.}
                  store:
                    description: The store that contains the snapshot. Defaults to the cluster's spec.backup.store, and has the same fields.
                    type: object
                    x-kubernetes-validations:
                    - rule: "has(self.s3) != has(self.volume)"
                      message: "exactly one of s3 and volume must be set"
                    properties:
                      s3:
                        type: object
                        required: [bucket]
                        x-kubernetes-validations:
                        - rule: "!has(self.kmsKeyID) || !has(self.serverSideEncryption) || self.serverSideEncryption != 'AES256'"
                          message: "kmsKeyID requires serverSideEncryption aws:kms"
                        properties:
                          bucket: {type: string, maxLength: 255, pattern: '^[A-Za-z0-9._-]+$'}
                          prefix: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$'}
                          endpoint: {type: string, maxLength: 512, pattern: '^https?://[^ ]+$'}
                          region: {type: string, maxLength: 63}
                          proxy: {type: string, maxLength: 512, pattern: '^https?://[^ ]+$'}
                          credentialsSecret: {type: string, minLength: 1, maxLength: 253}
                          caSecret: {type: string, minLength: 1, maxLength: 253}
                          addressingStyle: {type: string, enum: [auto, path, virtual]}
                          serverSideEncryption: {type: string, enum: [AES256, "aws:kms", "aws:kms:dsse"]}
                          kmsKeyID: {type: string, minLength: 1, maxLength: 2048}
                      volume:
                        type: object
                        required: [claimName]
                        properties:
                          claimName: {type: string, minLength: 1, maxLength: 253}
                          prefix: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$'}
                      encryptionKeySecret: {type: string, minLength: 1, maxLength: 253}
                  path: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$', description: "Path of a Fairlead or etcd snapshot, relative to the store's prefix. If the path is a directory, the newest undamaged backup in that directory is restored. Defaults to the directory of this cluster's backups."}
                  dataVolume: {type: string, minLength: 1, maxLength: 253, description: "Name of the PersistentVolumeClaim of a former member, whose data is restored instead of a snapshot. That member must not be running."}
                  time: {type: string, format: date-time, description: Restores the continuous backup to this time.}
                  revision: {type: integer, format: int64, minimum: 1, description: Restores the continuous backup to this revision.}
                  timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "After a restore or a promotion, the continuous backup holds several histories, called timelines. This field selects one of them. fairleadctl snapshot list shows their IDs."}
              users:
                description: With Keep, the snapshot's users and roles are restored. With Reset, they are discarded, and authentication is disabled until the cluster's spec.auth enables it.
                type: string
                enum: [Keep, Reset]
                default: Keep
              bumpRevision:
                description: The restored cluster starts this many revisions above the snapshot's revision or the cluster's last known revision, whichever is higher. Earlier revisions are marked as compacted, so that watching clients read their keys again. The value 0 keeps the snapshot's revision and history.
                type: integer
                format: int64
                minimum: 0
                maximum: 1000000000000
                default: 1000000000
              id: {type: string, maxLength: 63, pattern: '^[A-Za-z0-9][A-Za-z0-9_.:-]*$', description: "A name that you choose for this restore. The cluster restores each ID only once, so creating the object again does not replace the data again. The cluster records the last 256 IDs. Its volumes and its backups carry them to a later cluster of the same name."}
              dryRun: {type: boolean, default: false, description: "If true, the snapshot is only restored to a temporary volume and verified. The members are not changed."}
              safetyBackup: {type: boolean, default: true, description: "If true, the operator backs up the cluster's current data before it stops the members for the restore."}
              allowOtherCluster: {type: boolean, default: false, description: "Allows restoring a snapshot of another FairleadCluster, including an earlier one with the same name, or a snapshot that another tool such as etcdctl saved."}
              timeoutSeconds: {type: integer, format: int32, minimum: 1, default: 3600, description: Maximum run time of each Job in seconds.}
          status:
            type: object
            default: {observedGeneration: 0}
            properties:
              observedGeneration: {type: integer, format: int64, minimum: 0, description: "The metadata.generation that this status reflects. It is 0 until the operator has written the status, so that tools such as Flux do not take a new object for finished."}
              conditions:
                description: The conditions Complete and Failed, as in a Job.
                type: array
                maxItems: 8
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [type]
                items:
                  type: object
                  required: [type, status, reason, message, lastTransitionTime]
                  properties:
                    type: {type: string, maxLength: 316}
                    status: {type: string, enum: ["True", "False", "Unknown"]}
                    observedGeneration: {type: integer, format: int64, minimum: 0}
                    lastTransitionTime: {type: string, format: date-time}
                    reason: {type: string, minLength: 1, maxLength: 1024}
                    message: {type: string, maxLength: 32768}
              snapshot:
                description: Details of the restored snapshot, as in a FairleadBackup.
                type: object
                properties:
                  location: {type: string, maxLength: 2048}
                  time: {type: string, format: date-time}
                  clusterUID: {type: string, maxLength: 256}
                  revision: {type: integer, format: int64}
                  size: {type: integer, format: int64}
                  storedSize: {type: integer, format: int64}
                  sha256: {type: string, maxLength: 64}
                  keys: {type: integer, format: int64}
                  hash: {type: integer, format: int64}
                  timeline: {type: string, maxLength: 16}
                  keyID: {type: string, maxLength: 16}
                  skipped: {type: integer, format: int64}
