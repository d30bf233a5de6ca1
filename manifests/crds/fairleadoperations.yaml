# FairleadOperation (flo): a one-time task for a cluster.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadoperations.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadOperation
    listKind: FairleadOperationList
    plural: fairleadoperations
    singular: fairleadoperation
    shortNames: [flo]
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
    - {name: Move leader to, type: string, jsonPath: .spec.moveLeader.to}
    - {name: Replace, type: string, jsonPath: .spec.replaceMember.name}
    - {name: Recover from, type: string, jsonPath: .spec.recoverQuorum.from}
    - {name: Complete, type: string, jsonPath: '.status.conditions[?(@.type=="Complete")].status'}
    - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Complete")].reason'}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        description: A one-time task for a FairleadCluster. The status reports the result.
        type: object
        required: [spec]
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            required: [clusterRef]
            x-kubernetes-validations:
            - rule: "self == oldSelf"
              message: "an operation cannot be changed: delete it and create another one"
            - rule: "[has(self.moveLeader), has(self.replaceMember), has(self.recoverQuorum), has(self.rotateCertificates), has(self.switchover), has(self.abortSwitchover), has(self.promote), has(self.drill), has(self.reseed), has(self.listBackups)].exists_one(task, task)"
              message: "exactly one of moveLeader, replaceMember, recoverQuorum, rotateCertificates, switchover, abortSwitchover, promote, drill, reseed and listBackups must be set"
            properties:
              clusterRef:
                type: object
                required: [name]
                properties:
                  name: {type: string, minLength: 1, maxLength: 63, description: Name of the FairleadCluster in the same namespace.}
              moveLeader:
                description: Transfers leadership to another member. Fails if this does not succeed within 10 minutes.
                type: object
                required: [to]
                properties:
                  to:
                    description: Name of the new leader.
                    type: string
                    minLength: 1
                    maxLength: 63
              replaceMember:
                description: Adds a new member and then removes the named one.
                type: object
                required: [name]
                properties:
                  name: {type: string, minLength: 1, maxLength: 63, description: Name of the member to replace.}
              recoverQuorum:
                description: >-
                  Recovers from permanent quorum loss. The cluster is rebuilt from the data of one member, and new
                  members with empty volumes join it. The old volumes are kept. The operation fails if the cluster has
                  a quorum. A member that is merely down counts as having its data, until Kubernetes or the member's
                  server reports a loss, such as a deleted PersistentVolumeClaim. While a majority of the voting members
                  count as having their data, the operation waits, and it fails ten minutes after it was created.
                type: object
                required: [from, acceptDataLoss]
                properties:
                  from:
                    description: Name of the member whose data is used. The QuorumHealthy condition lists the reachable members, the most up-to-date first.
                    type: string
                    minLength: 1
                    maxLength: 63
                  acceptDataLoss:
                    description: Confirms that acknowledged writes will be lost if the member named in recoverQuorum.from does not have them.
                    type: boolean
                    enum: [true]
              rotateCertificates:
                description: Rotates the CA and reissues the member and client certificates. The old CA remains trusted for twice spec.tls.overlap. Requires spec.tls.mode Auto.
                type: object
              switchover:
                description: Makes this standby the primary and demotes its source, without losing writes.
                type: object
                required: [timeline]
                properties:
                  timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "The current value of the cluster's status.replication.timeline. A successful switchover changes that value, and the operation then does nothing. The operation can therefore stay in Git without running twice."}
                  timeoutSeconds: {type: integer, format: int32, minimum: 1, default: 600, description: "Number of seconds after which an unfinished switchover is rolled back."}
                  sourceIsolated: {type: boolean, description: "If the source is etcd, the switchover waits until etcd has stopped, unless this field is true. By setting it to true, you confirm that no client can reach etcd."}
              abortSwitchover:
                description: Cancels an unfinished switchover to this standby, so that its source accepts writes again.
                type: object
                required: [timeline]
                properties:
                  timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "The current value of the cluster's status.replication.timeline. Once a switchover or promotion has changed that value, the operation does nothing."}
              promote:
                description: Makes this standby the primary after its source was lost. Fails while the source responds.
                type: object
                required: [timeline, acceptDataLoss]
                properties:
                  timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "The current value of the cluster's status.replication.timeline. Once a switchover or promotion has changed that value, the operation does nothing."}
                  acceptDataLoss: {type: boolean, enum: [true], description: Confirms that writes that the standby has not received will be lost.}
                  sourceIsolated: {type: boolean, description: "Confirms that the source accepts no writes, so that the promotion does not ask it. Set it if the source's Secrets are missing or no longer valid."}
              drill:
                description: Makes this standby accept writes for a test, while its source remains the primary. The source has no standby until a reseed ends the drill.
                type: object
                required: [timeline]
                properties:
                  timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "The current value of the cluster's status.replication.timeline. The drill changes that value, and the operation then does nothing."}
              reseed:
                description: Replaces the members with empty ones that become a standby of the source. It fails unless the source is a primary with data. The old volumes are kept, except those of a drill.
                type: object
                required: [clusterID, acceptDataLoss]
                properties:
                  clusterID: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$', description: "The current value of the cluster's status.clusterID. The new members have another ID, so the operation cannot run twice."}
                  acceptDataLoss: {type: boolean, enum: [true], description: Confirms that the cluster will no longer serve the writes that its source lacks.}
              listBackups:
                description: Lists the backups and archives in the cluster's backup store, including those of earlier clusters with this name. The list is the log of a Job, which the status names.
                type: object
                properties:
                  path: {type: string, maxLength: 1024, pattern: '^([.]|[A-Za-z0-9][A-Za-z0-9_.-]*(/[A-Za-z0-9][A-Za-z0-9_.-]*)*/?)$', description: "The directory to list, relative to the store's prefix, or . for the whole store. Defaults to NAMESPACE/NAME."}
              ttlSecondsAfterFinished:
                description: Number of seconds after which a finished operation is deleted. An operation that names a timeline or a cluster ID is not deleted while creating it again could have an effect.
                type: integer
                format: int32
                minimum: 0
                default: 86400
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
