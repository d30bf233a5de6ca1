# FairleadBackupSchedule (flbs): backups at regular times.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadbackupschedules.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadBackupSchedule
    listKind: FairleadBackupScheduleList
    plural: fairleadbackupschedules
    singular: fairleadbackupschedule
    shortNames: [flbs]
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
    - {name: Schedule, type: string, jsonPath: .spec.schedule}
    - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
    - {name: Last backup, type: string, jsonPath: '.status.conditions[?(@.type=="LastBackupSucceeded")].reason'}
    - {name: Last success, type: date, jsonPath: .status.lastSuccessfulTime}
    - {name: Next, type: string, jsonPath: .status.nextScheduleTime}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        description: Creates FairleadBackups on a schedule and deletes expired ones. Deleting this object does not delete its backups.
        type: object
        required: [spec]
        x-kubernetes-validations:
        - rule: "self.metadata.name.size() <= 52"
          message: "metadata.name must have at most 52 characters"
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            required: [clusterRef, schedule]
            x-kubernetes-validations:
            - rule: "self.clusterRef == oldSelf.clusterRef"
              message: "clusterRef cannot be changed: create another schedule"
            - rule: "!has(self.verifyEvery) || self.verify == 'Restore'"
              message: "verifyEvery can be set only if verify is Restore"
            properties:
              clusterRef:
                type: object
                required: [name]
                properties:
                  name: {type: string, maxLength: 63, pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?$', description: Name of the FairleadCluster in the same namespace. A change is rejected.}
              schedule: {type: string, minLength: 1, maxLength: 128, description: "Cron expression with five fields as in a CronJob, a macro such as @daily, or an interval such as @every 30m. A change takes effect immediately."}
              timeZone: {type: string, minLength: 1, maxLength: 64, description: "Time zone of the schedule, such as Europe/Berlin. Defaults to UTC. A change takes effect immediately."}
              suspend: {type: boolean, default: false, description: "If true, no backups are started and none expire. A change takes effect immediately."}
              immediate: {type: boolean, default: false, description: "If true, the first backup is taken as soon as the cluster is running. A change has no effect after the first backup."}
              concurrencyPolicy:
                description: What to do if the previous backup is still running. Forbid delays the new backup until the previous one has ended. Allow runs up to three backups at once. Replace cancels the previous backup, unless its snapshot is already saved. A change takes effect immediately.
                type: string
                enum: [Forbid, Allow, Replace]
                default: Forbid
              startingDeadlineSeconds: {type: integer, format: int32, minimum: 10, description: "A backup is skipped if it cannot start within this many seconds of its scheduled time. If unset, a single late backup is taken, however many scheduled times were missed. A change takes effect immediately."}
              store:
                description: Destination of the backups. Defaults to the cluster's spec.backup.store, and has the same fields. A change takes effect with the next backup.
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
                description: How the backup is verified. Checksum reads the backup back from the store and compares checksums. Restore also runs a restore test, which restores the backup into a temporary directory, and reports the key count and hash. A change takes effect with the next backup.
                type: string
                enum: [Checksum, Restore]
                default: Checksum
              verifyEvery: {type: integer, format: int32, minimum: 1, description: "How often a restore test runs if verify is Restore. With the value N, the first backup and every Nth after it are tested. After a failed test, every backup is tested until a test succeeds. Defaults to 1. A change takes effect with the next backup."}
              timeoutSeconds: {type: integer, format: int32, minimum: 1, default: 3600, description: Maximum run time of each Job in seconds. A change takes effect with the next backup.}
              retention:
                description: Retention policy. A backup of this schedule is deleted from the store unless a rule keeps it. The newest valid backup is always kept. A backup is valid if it was saved and verified, and has passed its restore test if it had one. If retention is unset, all backups are kept. A change takes effect immediately.
                type: object
                minProperties: 1
                properties:
                  last: {type: integer, format: int32, minimum: 1, maximum: 500, description: Number of most recent backups to keep.}
                  within: {type: string, pattern: '^([1-9][0-9]{0,4}(m|h)|[1-9][0-9]{0,3}d)$', description: "A duration such as 48h or 7d. Keeps all backups that are at most this much older than the newest backup."}
                  daily: {type: integer, format: int32, minimum: 1, maximum: 400, description: "With the value N, keeps the newest backup of each of the last N days (in UTC) that have a backup."}
                  weekly: {type: integer, format: int32, minimum: 1, maximum: 400, description: "With the value N, keeps the newest backup of each of the last N weeks that have a backup. Weeks start on Monday, in UTC."}
                  monthly: {type: integer, format: int32, minimum: 1, maximum: 400, description: "With the value N, keeps the newest backup of each of the last N months (in UTC) that have a backup."}
          status:
            type: object
            default: {observedGeneration: 0}
            properties:
              observedGeneration: {type: integer, format: int64, minimum: 0, description: The metadata.generation that this status reflects.}
              conditions:
                description: The conditions Ready, LastBackupSucceeded and RestoreVerified.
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
              lastScheduleTime: {type: string, format: date-time, description: Scheduled time of the most recent backup.}
              nextScheduleTime: {type: string, format: date-time, description: Scheduled time of the next backup.}
              lastSuccessfulTime: {type: string, format: date-time, description: Time of the newest valid backup. A backup that failed its restore test does not count.}
              runs: {type: integer, format: int64, description: Number of backups started.}
              backupsWithoutKey: {type: integer, format: int64, description: Number of backups whose encryption key is no longer in the Secret.}
              lastDrill:
                description: Result of the most recent restore test (a restore of a backup into a temporary directory).
                type: object
                properties:
                  backup: {type: string, maxLength: 63}
                  time: {type: string, format: date-time}
                  succeeded: {type: boolean}
                  keys: {type: integer, format: int64}
                  hash: {type: integer, format: int64}
