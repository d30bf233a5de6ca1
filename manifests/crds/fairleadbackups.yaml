# FairleadBackup (flb): one snapshot in a store.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadbackups.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadBackup
    listKind: FairleadBackupList
    plural: fairleadbackups
    singular: fairleadbackup
    shortNames: [flb]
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
    - {name: Bytes, type: integer, jsonPath: .status.snapshot.storedSize}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    - {name: Location, type: string, jsonPath: .status.snapshot.location, priority: 1}
    schema:
      openAPIV3Schema:
        description: A snapshot of a FairleadCluster in a backup store. Deleting this object does not delete the snapshot.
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
              message: "a backup cannot be changed: delete it and create another one"
            properties:
              clusterRef:
                type: object
                required: [name]
                properties:
                  name: {type: string, maxLength: 63, pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?$', description: Name of the FairleadCluster in the same namespace.}
              store:
                description: Destination of the backup. Defaults to the cluster's spec.backup.store, and has the same fields.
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
              verify:
                description: How the backup is verified. Checksum reads the backup back from the store and compares checksums. Restore also runs a restore test, which restores the backup into a temporary directory, and reports the key count and hash.
                type: string
                enum: [Checksum, Restore]
                default: Checksum
              timeoutSeconds: {type: integer, format: int32, minimum: 1, default: 3600, description: Maximum run time of each Job in seconds.}
          status:
            type: object
            default: {observedGeneration: 0}
            properties:
              observedGeneration: {type: integer, format: int64, minimum: 0, description: "The metadata.generation that this status reflects. It is 0 until the operator has written the status, so that tools such as Flux do not take a new object for finished."}
              conditions:
                description: The conditions Complete and Failed, as in a Job, and RestoreVerified after a restore test.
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
              clusterUID: {type: string, maxLength: 64, description: UID of the FairleadCluster when the backup started.}
              store: {type: object, x-kubernetes-preserve-unknown-fields: true, description: The S3 bucket or volume that contains the backup.}
              expired: {type: boolean, description: True if the backup is being deleted under its schedule's retention policy.}
              snapshot:
                description: Details of the saved snapshot.
                type: object
                properties:
                  location: {type: string, maxLength: 2048, description: URL of the snapshot. On a volume it is a path under the mount point /backup.}
                  time: {type: string, format: date-time, description: Time when the snapshot was taken.}
                  clusterUID: {type: string, maxLength: 256, description: UID of the source FairleadCluster.}
                  revision: {type: integer, format: int64, description: The snapshot contains all writes up to this revision.}
                  size: {type: integer, format: int64, description: Size of the snapshot in bytes.}
                  storedSize: {type: integer, format: int64, description: Size of the stored object in bytes.}
                  sha256: {type: string, maxLength: 64, description: Checksum of the snapshot before compression.}
                  keys: {type: integer, format: int64, description: Number of keys found when the snapshot was restored.}
                  hash: {type: integer, format: int64, description: "Hash of the restored keys and values, as etcd's HashKV request computes it."}
                  timeline: {type: string, maxLength: 16, description: "ID of the timeline that the snapshot belongs to, if it records one."}
                  keyID: {type: string, maxLength: 16, description: "Fingerprint of the encryption key, if the snapshot has one."}
                  skipped: {type: integer, format: int64, description: Number of newer backups that a restore skipped because they are damaged.}
