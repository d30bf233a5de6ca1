# FairleadMember (flm): one server of a cluster. Managed by the operator.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadmembers.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadMember
    listKind: FairleadMemberList
    plural: fairleadmembers
    singular: fairleadmember
    shortNames: [flm]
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
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
    - {name: Role, type: string, jsonPath: .status.role}
    - {name: Member ID, type: string, jsonPath: .status.memberID}
    - {name: Version, type: string, jsonPath: .status.fairleadVersion}
    - {name: DB size, type: string, jsonPath: .status.dbSize}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        description: One member of a FairleadCluster.
        type: object
        required: [spec]
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            required: [clusterRef, volumeName]
            x-kubernetes-validations:
            - rule: "self == oldSelf"
              message: "the spec of a member cannot be changed"
            properties:
              clusterRef:
                type: object
                required: [name]
                properties:
                  name: {type: string, minLength: 1, maxLength: 63, description: Name of the FairleadCluster in the same namespace.}
              volumeName: {type: string, minLength: 1, maxLength: 253, description: Name of the member's PersistentVolumeClaim.}
          status:
            type: object
            default: {observedGeneration: 0}
            properties:
              observedGeneration: {type: integer, format: int64, minimum: 0, description: The metadata.generation that this status reflects.}
              memberID: {type: string, maxLength: 16, description: Member ID in hexadecimal.}
              role: {type: string, enum: [Leader, Follower, Learner, Unknown], description: Raft role of the member. A learner replicates data but does not vote.}
              version: {type: string, maxLength: 64, description: The etcd API version that the member reports.}
              fairleadVersion: {type: string, maxLength: 64, description: Fairlead version of the member.}
              dbSize: {type: string, maxLength: 64, description: Size of the member's database.}
              podUID: {type: string, maxLength: 64, description: UID of the member's pod.}
              volumeUID: {type: string, maxLength: 64, description: UID of the member's PersistentVolumeClaim.}
              conditions:
                description: Contains only the Ready condition.
                type: array
                maxItems: 32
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
