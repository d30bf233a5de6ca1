# FairleadCluster (flc): a cluster that the operator manages.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fairleadclusters.fairlead.io
spec:
  group: fairlead.io
  scope: Namespaced
  names:
    kind: FairleadCluster
    listKind: FairleadClusterList
    plural: fairleadclusters
    singular: fairleadcluster
    shortNames: [flc]
    categories: [fairlead]
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
        labelSelectorPath: .status.selector
    additionalPrinterColumns:
    - {name: Desired, type: integer, jsonPath: .spec.replicas}
    - {name: Ready, type: integer, jsonPath: .status.readyReplicas}
    - {name: Leader, type: string, jsonPath: .status.leader}
    - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
    - {name: Quorum, type: string, jsonPath: .status.quorum}
    - {name: Version, type: string, jsonPath: .status.fairleadVersion}
    - {name: DB size, type: string, jsonPath: .status.dbSize}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    - {name: Role, type: string, jsonPath: .status.replication.role}
    - {name: Cluster ID, type: string, jsonPath: .status.clusterID, priority: 1}
    - {name: Next, type: string, jsonPath: .status.plan.next, priority: 1}
    schema:
      openAPIV3Schema:
        description: A replicated key-value store that is compatible with etcd.
        type: object
        required: [spec]
        x-kubernetes-validations:
        - rule: "self.metadata.name.size() <= 52"
          message: "metadata.name must have at most 52 characters, so that member names fit a DNS label"
        - rule: "self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
          message: "metadata.name must start with a letter and have only lower-case letters, digits and '-'"
        - rule: "self.metadata.name.size() <= 42 || !has(self.spec.bootstrap) || !has(self.spec.bootstrap.discovery) || !has(self.spec.bootstrap.discovery.embedded)"
          message: "with an embedded discovery service, metadata.name must have at most 42 characters, because the service is named NAME-discovery"
        - rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || (oldSelf.spec.bootstrap.mode == 'Restore' && self.spec.bootstrap.mode == 'Static') || (self.spec.bootstrap.mode == oldSelf.spec.bootstrap.mode && (has(self.spec.bootstrap.discovery) ? has(oldSelf.spec.bootstrap.discovery) && self.spec.bootstrap.discovery == oldSelf.spec.bootstrap.discovery : !has(oldSelf.spec.bootstrap.discovery)) && (has(self.spec.bootstrap.dnsSRV) ? has(oldSelf.spec.bootstrap.dnsSRV) && self.spec.bootstrap.dnsSRV == oldSelf.spec.bootstrap.dnsSRV : !has(oldSelf.spec.bootstrap.dnsSRV)) && (has(self.spec.bootstrap.restore) ? has(oldSelf.spec.bootstrap.restore) && self.spec.bootstrap.restore == oldSelf.spec.bootstrap.restore : !has(oldSelf.spec.bootstrap.restore)) && (has(self.spec.bootstrap.joinExisting) ? has(oldSelf.spec.bootstrap.joinExisting) && self.spec.bootstrap.joinExisting == oldSelf.spec.bootstrap.joinExisting : !has(oldSelf.spec.bootstrap.joinExisting)))"
          message: "spec.bootstrap cannot be changed once the cluster is formed"
        - rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || (has(self.spec.pods) && has(self.spec.pods.securityContext) ? has(oldSelf.spec.pods) && has(oldSelf.spec.pods.securityContext) && self.spec.pods.securityContext == oldSelf.spec.pods.securityContext : !(has(oldSelf.spec.pods) && has(oldSelf.spec.pods.securityContext)))"
          message: "spec.pods.securityContext cannot be changed once the cluster is formed, because the user that it names owns the data: restore a backup into a new cluster"
        - rule: "!has(oldSelf.status) || !has(oldSelf.status.intent) || has(oldSelf.status.clusterID) || !has(oldSelf.spec.bootstrap) || (has(self.spec.bootstrap) && self.spec.bootstrap.mode == oldSelf.spec.bootstrap.mode)"
          message: "spec.bootstrap.mode cannot be changed after bootstrap has started: delete and recreate the cluster"
        - rule: "!has(oldSelf.status) || !has(oldSelf.status.intent) || (has(self.status) && has(self.status.intent))"
          message: "status.intent is the operator's record of members and membership changes and cannot be removed"
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            x-kubernetes-validations:
            - rule: "!has(self.auth) || (has(self.tls) && self.tls.mode != 'Off')"
              message: "spec.auth requires spec.tls, so that passwords are not sent in plain text"
            - rule: "!has(self.repair) || self.repair.totalLoss == 'Wait' || has(self.backup)"
              message: "repair.totalLoss RestoreLatestVerified requires spec.backup.store"
            - rule: "!has(self.replication) || !has(self.replication.source.archive) || !has(self.repair) || self.repair.totalLoss == 'Wait'"
              message: "with replication.source.archive, repair.totalLoss must be Wait, because an automatic restore could create a second primary"
            - rule: "!has(self.replication) || !has(self.replication.source.passwordSecret) || (has(self.tls) && self.tls.mode != 'Off')"
              message: "a standby of a source with passwords requires spec.tls, because the operator authenticates with a certificate"
            - rule: "!has(self.replication) || !has(self.replication.source.archive) || has(self.replication.source.archive.store) || has(self.backup)"
              message: "replication.source.archive requires its own store or spec.backup.store"
            properties:
              replicas:
                description: Number of voting members. Use 1, 3, 5 or 7. The value 0 stops all pods, but keeps the members and their volumes. A change adds or removes members one at a time.
                type: integer
                format: int32
                enum: [0, 1, 2, 3, 4, 5, 6, 7]
                default: 3
              image:
                description: Container image of the members. If unset, a new cluster gets the operator's default image, and an existing cluster keeps the last image that all members ran. A change replaces the pods one at a time.
                type: string
                minLength: 1
                maxLength: 512
              autoCompaction:
                description: Automatically discards old revisions of keys. If unset, old revisions accumulate until a client compacts the history or the storage quota is reached. A change replaces the pods one at a time.
                type: object
                required: [retention]
                properties:
                  mode:
                    description: Whether autoCompaction.retention is a duration (Periodic) or a number of revisions (Revision).
                    type: string
                    enum: [Periodic, Revision]
                    default: Periodic
                  retention:
                    description: How much history to keep. In the mode Periodic, this is a duration such as 1h or 7d. In the mode Revision, it is a number of revisions.
                    type: string
                    pattern: '^([1-9][0-9]*(s|m|h)?|[1-9][0-9]{0,3}d)$'
                    maxLength: 16
              limits:
                description: Quotas by key prefix, and rate limits by user. A change applies to the running pods, but adding or removing the whole field replaces them one at a time.
                type: object
                properties:
                  mode:
                    description: Whether a request above a limit is rejected (Enforce), or only counted and logged (Report).
                    type: string
                    enum: [Enforce, Report]
                    default: Enforce
                  quotas:
                    description: At its quota, a prefix rejects new keys. A key counts for every prefix that it starts with.
                    type: array
                    maxItems: 256
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [prefix]
                    items:
                      type: object
                      required: [prefix]
                      x-kubernetes-validations:
                      - rule: has(self.bytes) || has(self.keys)
                        message: a quota needs bytes, keys or both
                      properties:
                        prefix:
                          description: The key prefix, in printable ASCII. A * must be followed by a slash, and stands for any text up to that slash. Each match has a quota of its own.
                          type: string
                          pattern: '^([ -)+-~]|\*/)*$'
                          maxLength: 256
                        bytes:
                          description: The size of the keys, their values and their history, such as 512Mi. Updates of existing keys may exceed it by a quarter.
                          type: string
                          pattern: '^[1-9][0-9]{0,11}$|^[1-9][0-9]{0,4}(\.[0-9]{1,3})?([KMGT]i|[kMGT])B?$'
                        keys:
                          description: The number of keys.
                          type: integer
                          format: int32
                          minimum: 1
                        mode:
                          description: Overrides limits.mode for this quota.
                          type: string
                          enum: [Enforce, Report]
                  rateLimits:
                    description: Limits on the requests that a user may send to each member.
                    type: array
                    maxItems: 256
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [user]
                    items:
                      type: object
                      required: [user, requestsPerSecond]
                      properties:
                        user:
                          description: A user, or the common name of a client certificate. The value * gives each of the other users a limit of its own.
                          type: string
                          minLength: 1
                          maxLength: 128
                          pattern: '^[^\x00-\x1f\x7f]*$'
                        requestsPerSecond:
                          description: The rate that the user may sustain.
                          type: integer
                          format: int32
                          minimum: 1
                        burst:
                          description: The number of requests that the user may send at once. If unset, it equals requestsPerSecond.
                          type: integer
                          format: int32
                          minimum: 1
                        mode:
                          description: Overrides limits.mode for this user.
                          type: string
                          enum: [Enforce, Report]
              audit:
                description: Makes each member write an audit log. A change replaces the pods one at a time.
                type: object
                properties:
                  events:
                    description: The kinds of call to log. If unset, all but Reads are logged.
                    type: array
                    minItems: 1
                    x-kubernetes-list-type: set
                    items: {type: string, enum: [Writes, Denials, Logins, Snapshots, Admin, Reads]}
                  output:
                    description: >-
                      File, the default, writes the log to /var/lib/fairlead/audit on each member's volume, where fairleadctl and the
                      console can search it. Stdout writes it to the container's standard output instead, for a log collector.
                    type: string
                    enum: [File, Stdout]
                  size:
                    description: The space that the files may use on each volume, in Mi or Gi. Older lines are deleted.
                    type: string
                    pattern: '^[1-9][0-9]{0,5}[MG]i$'
                    default: 64Mi
                  strict:
                    description: Whether a member rejects the calls that it would log while it cannot write its log. Otherwise it drops their lines.
                    type: boolean
              scheduling:
                description: Scheduling constraints for member pods. The fields are those of a pod spec. A change replaces the pods one at a time.
                type: object
                nullable: true
                properties:
                  nodeSelector:
                    description: Labels that a node must have to run a member.
                    type: object
                    maxProperties: 32
                    additionalProperties: {type: string, maxLength: 63}
                  tolerations:
                    description: Tolerations of the member pods.
                    type: array
                    maxItems: 32
                    items:
                      type: object
                      properties:
                        key: {type: string, maxLength: 317}
                        operator: {type: string, enum: [Exists, Equal, Lt, Gt]}
                        value: {type: string, maxLength: 63}
                        effect: {type: string, enum: [NoSchedule, PreferNoSchedule, NoExecute]}
                        tolerationSeconds: {type: integer, format: int64}
                  affinity:
                    description: Affinity rules. By default, members run on different nodes where possible.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  topologySpreadConstraints:
                    description: Topology spread constraints. By default, members are spread across zones where possible.
                    type: array
                    maxItems: 16
                    items: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  priorityClassName:
                    description: Name of a PriorityClass.
                    type: string
                    maxLength: 253
              pods:
                description: Settings of the members' pods. A change replaces the pods one at a time.
                type: object
                nullable: true
                properties:
                  labels:
                    description: Additional labels.
                    type: object
                    maxProperties: 64
                    additionalProperties: {type: string, maxLength: 63, pattern: '^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'}
                    x-kubernetes-validations:
                    - rule: "self.all(k, k.matches('^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                      message: "a label has an invalid name"
                    - rule: "self.all(k, !k.matches('^(fairlead[.]io/.*|app[.]kubernetes[.]io/(name|instance|managed-by))$'))"
                      message: "the labels fairlead.io/* and app.kubernetes.io/name, instance and managed-by are reserved for the operator"
                  annotations:
                    description: Additional annotations.
                    type: object
                    maxProperties: 32
                    additionalProperties: {type: string, maxLength: 4096}
                    x-kubernetes-validations:
                    - rule: "self.all(k, k.matches('^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && !k.startsWith('fairlead.io/'))"
                      message: "an annotation has an invalid name, or one that begins with fairlead.io/"
                  serviceAccountName: {type: string, maxLength: 253, pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$', description: "Name of an existing ServiceAccount. The pods run as this account, but get no token for the Kubernetes API."}
                  env:
                    description: Additional environment variables, as in a container.
                    type: array
                    maxItems: 64
                    items:
                      type: object
                      required: [name]
                      x-kubernetes-validations:
                      - rule: "!has(self.value) || !has(self.valueFrom)"
                        message: "value and valueFrom are mutually exclusive"
                      - rule: "!self.name.matches('^ETCD_(NAME|DATA_DIR|WAL_DIR|CONFIG_FILE|FORCE_NEW_CLUSTER|PROXY|(LISTEN|ADVERTISE|INITIAL_(CLUSTER|ADVERTISE)|DISCOVERY|QUOTA|AUTO_COMPACTION).*)$')"
                        message: "this variable is managed by the operator and cannot be set"
                      properties:
                        name: {type: string, maxLength: 253, pattern: '^[A-Za-z_][A-Za-z0-9_.-]*$'}
                        value: {type: string, maxLength: 4096}
                        valueFrom: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  securityContext:
                    description: User and group IDs of the members and Jobs. If this field is omitted, all IDs are 65532. If it is an empty object, the operator sets no IDs, so that a platform such as OpenShift can assign them. A change is rejected once the cluster is formed.
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      runAsUser: {type: integer, format: int64, minimum: 1, maximum: 2147483647}
                      runAsGroup: {type: integer, format: int64, minimum: 0, maximum: 2147483647}
                      fsGroup: {type: integer, format: int64, minimum: 0, maximum: 2147483647}
              jobs:
                description: Settings of the pods that back up, restore and replicate the data. A change takes effect with the next Job.
                type: object
                nullable: true
                properties:
                  labels:
                    description: Additional labels.
                    type: object
                    maxProperties: 64
                    additionalProperties: {type: string, maxLength: 63, pattern: '^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'}
                    x-kubernetes-validations:
                    - rule: "self.all(k, k.matches('^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                      message: "a label has an invalid name"
                    - rule: "self.all(k, !k.matches('^(fairlead[.]io/.*|app[.]kubernetes[.]io/(name|instance|managed-by))$'))"
                      message: "the labels fairlead.io/* and app.kubernetes.io/name, instance and managed-by are reserved for the operator"
                  annotations:
                    description: Additional annotations.
                    type: object
                    maxProperties: 32
                    additionalProperties: {type: string, maxLength: 4096}
                    x-kubernetes-validations:
                    - rule: "self.all(k, k.matches('^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && !k.startsWith('fairlead.io/'))"
                      message: "an annotation has an invalid name, or one that begins with fairlead.io/"
                  serviceAccountName: {type: string, maxLength: 253, pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$', description: "Name of an existing ServiceAccount. The pods run as this account, but get no token for the Kubernetes API."}
                  env:
                    description: Additional environment variables, as in a container.
                    type: array
                    maxItems: 64
                    items:
                      type: object
                      required: [name]
                      x-kubernetes-validations:
                      - rule: "!has(self.value) || !has(self.valueFrom)"
                        message: "value and valueFrom are mutually exclusive"
                      properties:
                        name: {type: string, maxLength: 253, pattern: '^[A-Za-z_][A-Za-z0-9_.-]*$'}
                        value: {type: string, maxLength: 4096}
                        valueFrom: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  priorityClassName: {type: string, maxLength: 253, pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$', description: Name of a PriorityClass. Defaults to spec.scheduling.priorityClassName.}
              clientService:
                description: Settings of the client Service. A change takes effect immediately.
                type: object
                nullable: true
                properties:
                  type:
                    description: Service type. LoadBalancer and NodePort expose the cluster outside of Kubernetes.
                    type: string
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    default: ClusterIP
                  annotations:
                    description: Service annotations, for example for a load balancer or DNS controller.
                    type: object
                    maxProperties: 64
                    additionalProperties: {type: string, maxLength: 4096}
              tls:
                description: TLS for peer and client connections. If unset, all connections use plain HTTP. A change restarts no pod, unless it turns TLS on or off.
                type: object
                x-kubernetes-validations:
                - rule: "has(self.secretName) == (self.mode == 'Secret')"
                  message: "secretName is required when mode is Secret, and not allowed otherwise"
                - rule: "has(self.issuerRef) == (self.mode == 'CertManager')"
                  message: "issuerRef is required when mode is CertManager, and not allowed otherwise"
                - rule: "self.mode != 'CertManager' || !self.lifetime.matches('^[1-5][0-9]m$')"
                  message: "cert-manager requires a lifetime of at least 1h"
                properties:
                  mode:
                    description: Source of the certificates. Auto generates a CA for the cluster. Secret uses an existing Secret. CertManager uses a cert-manager issuer. Off disables TLS. A change from or to Off replaces each pod twice, one pod at a time.
                    type: string
                    enum: ["Off", Auto, Secret, CertManager]
                    default: Auto
                  secretName:
                    description: Name of a Secret with tls.crt, tls.key and ca.crt. The certificate must allow server and client authentication, and be valid for *.NAME-peer.NAMESPACE.svc and NAME-client.NAMESPACE.svc, where NAME is the cluster's name.
                    type: string
                    minLength: 1
                    maxLength: 253
                  issuerRef:
                    description: The cert-manager issuer. It must be a CA issuer, because the members need the CA certificate that such an issuer provides.
                    type: object
                    required: [name]
                    properties:
                      name:
                        description: Name of the issuer.
                        type: string
                        minLength: 1
                        maxLength: 253
                      kind:
                        description: Issuer, ClusterIssuer, or the kind of an external issuer.
                        type: string
                        maxLength: 63
                        default: Issuer
                      group:
                        description: API group of the issuer.
                        type: string
                        maxLength: 253
                        default: cert-manager.io
                  names:
                    description: Additional DNS names and IP addresses for the certificate. The address of the client Service's load balancer is added automatically.
                    type: array
                    maxItems: 32
                    items: {type: string, minLength: 1, maxLength: 253, pattern: '^[A-Za-z0-9*._:-]+$'}
                  allowHTTP:
                    description: Also accepts plain HTTP on the client port. Use it while migrating clients to HTTPS. A change replaces the pods one at a time.
                    type: boolean
                  lifetime:
                    description: How long each certificate is valid. The minimum is 10m, or 1h with cert-manager. A certificate is renewed after two thirds of this period. A change takes effect with the next certificate.
                    type: string
                    pattern: '^([1-9][0-9]{1,5}m|[1-9][0-9]{0,5}h|[1-9][0-9]{0,3}d)$'
                    default: 2160h
                  overlap:
                    description: How long the operator waits between the steps of a CA rotation, which are to trust the new CA, to use certificates from the new CA, and to remove the old CA. Clients must reload the Secret NAME-client within this time after each step.
                    type: string
                    pattern: '^([1-9][0-9]{0,5}(s|m|h)|[1-9][0-9]{0,3}d)$'
                    default: 24h
              auth:
                description: Enables authentication by user name and password, or by client certificate. Requires TLS. A change takes effect immediately.
                type: object
                required: [rootSecretName]
                properties:
                  rootSecretName:
                    description: Name of a Secret whose entry named password holds the password of the user root.
                    type: string
                    minLength: 1
                    maxLength: 253
              backup:
                type: object
                required: [store]
                properties:
                  store:
                    description: Default destination of backups. If deleting the cluster also deletes its volumes, a final backup is saved here first. A change takes effect with the next backup.
                    type: object
                    x-kubernetes-validations:
                    - rule: "has(self.s3) != has(self.volume)"
                      message: "exactly one of s3 and volume must be set"
                    properties:
                      s3:
                        description: A bucket in Amazon S3 or an S3-compatible service.
                        type: object
                        required: [bucket]
                        x-kubernetes-validations:
                        - rule: "!has(self.kmsKeyID) || !has(self.serverSideEncryption) || self.serverSideEncryption != 'AES256'"
                          message: "kmsKeyID requires serverSideEncryption aws:kms"
                        properties:
                          bucket: {type: string, maxLength: 255, pattern: '^[A-Za-z0-9._-]+$', description: Name of the bucket. It must exist.}
                          prefix: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$', description: "Directory in the bucket under which the backups are stored."}
                          endpoint: {type: string, maxLength: 512, pattern: '^https?://[^ ]+$', description: URL of the S3 endpoint. Defaults to Amazon S3.}
                          region: {type: string, maxLength: 63, description: "Region of the bucket. Defaults to us-east-1."}
                          proxy: {type: string, maxLength: 512, pattern: '^https?://[^ ]+$', description: URL of an HTTP proxy for requests to the endpoint.}
                          credentialsSecret: {type: string, minLength: 1, maxLength: 253, description: "Name of a Secret with the entries AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN. If unset, the Jobs get their credentials through the cluster's spec.jobs.serviceAccountName or spec.jobs.env."}
                          caSecret: {type: string, minLength: 1, maxLength: 253, description: Name of a Secret whose ca.crt verifies the endpoint. Defaults to the system CAs.}
                          addressingStyle: {type: string, enum: [auto, path, virtual], description: "Whether requests name the bucket in the URL's path (path) or in its host name (virtual). Defaults to auto."}
                          serverSideEncryption: {type: string, enum: [AES256, "aws:kms", "aws:kms:dsse"], description: Server-side encryption method. Defaults to the bucket's setting.}
                          kmsKeyID: {type: string, minLength: 1, maxLength: 2048, description: "ID, alias or ARN of the KMS key for server-side encryption. Setting it selects the method aws:kms."}
                      volume:
                        description: A PersistentVolumeClaim in the same namespace.
                        type: object
                        required: [claimName]
                        properties:
                          claimName: {type: string, minLength: 1, maxLength: 253, description: Name of the claim.}
                          prefix: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$', description: Directory on the volume.}
                      encryptionKeySecret: {type: string, minLength: 1, maxLength: 253, description: "Name of a Secret whose entry named key holds a 32-byte encryption key (raw, hex or base64). If unset, backups are not encrypted."}
                  continuous:
                    description: Runs a pod, the archiver, that continuously uploads all changes to an archive in the backup store. The cluster can then be restored to any second within recoveryWindow. Set it to {} for the defaults. A change replaces the archiver pod.
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      recoveryWindow:
                        description: How far into the past a restore can go, such as 7d. A file of the archive is deleted once no restore within this period needs it.
                        type: string
                        pattern: '^([1-9][0-9]{0,5}(m|h)|[1-9][0-9]{0,3}d)$'
                        default: 168h
              replication:
                description: Lets this cluster be a standby, which copies the data of another cluster (its source) and rejects writes. A separate pod, the replicator, does the copying. Once the cluster has data, only a FairleadOperation changes its role between standby and primary. A change replaces the replicator pod.
                type: object
                required: [source]
                properties:
                  initialRole:
                    description: The role in which a new pair starts. It applies only while neither this cluster nor its source has data, and need not be changed after a switchover. A cluster without data always follows a source that is a primary with data.
                    type: string
                    enum: [Standby, Primary]
                    default: Standby
                  source:
                    description: The cluster to copy from, or the continuous backup of that cluster.
                    type: object
                    x-kubernetes-validations:
                    - rule: "[has(self.clusterRef), has(self.endpoints), has(self.archive)].exists_one(given, given)"
                      message: "exactly one of clusterRef, endpoints and archive must be set"
                    - rule: "!has(self.archive) || !(has(self.tlsSecret) || has(self.passwordSecret) || has(self.dropV2))"
                      message: "tlsSecret, passwordSecret and dropV2 do not apply to an archive"
                    - rule: "!has(self.username) || has(self.passwordSecret)"
                      message: "username requires passwordSecret"
                    properties:
                      clusterRef:
                        description: A FairleadCluster, which is reached through its client Service.
                        type: object
                        required: [name]
                        properties:
                          name: {type: string, maxLength: 52, pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?$', description: Name of the FairleadCluster.}
                          namespace: {type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', description: "Namespace of the source. Defaults to the namespace of this cluster."}
                      endpoints:
                        description: Client URLs of a Fairlead or etcd cluster.
                        type: array
                        minItems: 1
                        maxItems: 16
                        items: {type: string, maxLength: 512, pattern: '^https?://[^/,$ ]+:[0-9]+$'}
                      archive:
                        description: The continuous backup of another cluster.
                        type: object
                        required: [path]
                        properties:
                          path: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$', description: "Directory of the archive, relative to the store's prefix. For the archive of a FairleadCluster, use the NAMESPACE/NAME of that cluster."}
                          store:
                            description: The store that contains the archive. Defaults to the cluster's spec.backup.store, and has the same fields.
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
                      tlsSecret: {type: string, minLength: 1, maxLength: 253, description: "Name of a Secret in this namespace with the ca.crt, tls.crt and tls.key for connecting to the source, such as a copy of the source's Secret NAME-client."}
                      passwordSecret: {type: string, minLength: 1, maxLength: 253, description: "Name of a Secret in this namespace whose entry named password holds the password for logging in to the source."}
                      username: {type: string, maxLength: 253, pattern: '^[^$]+$', description: "The user who logs in to the source. That user needs the root role. Defaults to root."}
                      dropV2: {type: boolean, description: "Allows an etcd source that has keys in its v2 API. Those keys are not copied."}
              repair:
                type: object
                x-kubernetes-map-type: atomic
                properties:
                  totalLoss:
                    description: What to do if all members lose their data. With Wait, the operator waits for you to restore a backup. With RestoreLatestVerified, the operator restores the newest data in spec.backup.store, which is the newest undamaged backup or the end of the continuous backup. All later writes are lost. A change takes effect immediately.
                    type: string
                    enum: [Wait, RestoreLatestVerified]
                    default: Wait
              paused:
                description: If true, the operator does not change or repair the members. The operator still updates the status, renews certificates and handles deletion of the cluster. A change takes effect immediately.
                type: boolean
                default: false
              deletionProtection:
                description: If true, an admission policy that is installed with the operator rejects deletion of the cluster. A change takes effect immediately.
                type: boolean
                default: false
              bootstrap:
                description: How a new cluster gets its first members and its initial data. A change is possible until the first member has started.
                type: object
                default: {mode: Static}
                x-kubernetes-validations:
                - rule: "!has(self.static) || self.mode == 'Static'"
                  message: "static is only allowed when mode is Static"
                - rule: "has(self.discovery) == (self.mode == 'Discovery')"
                  message: "discovery is required when mode is Discovery, and not allowed otherwise"
                - rule: "!has(self.dnsSRV) || self.mode == 'DNSSRV'"
                  message: "dnsSRV is only allowed when mode is DNSSRV"
                - rule: "!has(self.restore) || self.mode == 'Restore'"
                  message: "restore is only allowed when mode is Restore"
                - rule: "!has(self.restoreIfExists) || !self.restoreIfExists || !(self.mode in ['JoinExisting', 'Restore'])"
                  message: "restoreIfExists does not apply to the modes JoinExisting and Restore, which always start with existing data"
                - rule: "has(self.joinExisting) == (self.mode == 'JoinExisting')"
                  message: "joinExisting is required when mode is JoinExisting, and not allowed otherwise"
                properties:
                  mode:
                    description: With Static, Discovery or DNSSRV, the first members find each other through a fixed list, a discovery service or DNS SRV records, respectively. JoinExisting takes over a running cluster by replacing its members. Restore starts from a snapshot. A change is rejected after bootstrap has started.
                    type: string
                    enum: [Static, Discovery, DNSSRV, JoinExisting, Restore]
                    default: Static
                  restoreIfExists:
                    description: If true, a new cluster starts with the volumes or backups that an earlier cluster of this name has left. If there are none, it starts empty. The setting never replaces the data of a running cluster, so it is safe to keep in Git. Setting repair.totalLoss to RestoreLatestVerified implies restoreIfExists. A change is possible at any time, and takes effect when the cluster is created again.
                    type: boolean
                  static:
                    description: Each member is started with the list of all initial members.
                    type: object
                  discovery:
                    description: The initial members register at a discovery URL or in another cluster, as with etcd's --discovery and --discovery-token.
                    type: object
                    x-kubernetes-validations:
                    - rule: "[has(self.url), has(self.endpoints), has(self.embedded) && self.embedded].exists_one(given, given)"
                      message: "exactly one of url, endpoints and embedded: true is required"
                    - rule: "!has(self.url) || !self.url.contains('?')"
                      message: "url must not have a query: use the URL that /new?size=N returns"
                    - rule: "!has(self.token) || has(self.endpoints)"
                      message: "token requires endpoints"
                    properties:
                      url:
                        description: A v2 discovery URL, as returned by /new?size=N. N must equal spec.replicas, and no other member may have registered at the URL.
                        type: string
                        maxLength: 512
                        pattern: '^https?://([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~-]+)+$'
                      endpoints:
                        description: Client endpoints of the v3 discovery cluster, without TLS.
                        type: array
                        minItems: 1
                        maxItems: 16
                        items: {type: string, maxLength: 512, pattern: '^(http://)?[^/,]+:[0-9]+$'}
                      token:
                        description: Discovery token. Members register under /_etcd/registry/TOKEN. If unset, the operator generates one.
                        type: string
                        minLength: 1
                        maxLength: 128
                        pattern: '^[A-Za-z0-9._-]+$'
                      embedded:
                        description: Runs a single-member FairleadCluster NAME-discovery as the discovery service until the cluster is formed.
                        type: boolean
                  dnsSRV:
                    description: The initial members discover each other through SRV records, as with etcd's --discovery-srv.
                    type: object
                    x-kubernetes-validations:
                    - rule: "!has(self.serviceName) || has(self.domain)"
                      message: "serviceName requires domain"
                    properties:
                      domain:
                        description: Domain whose SRV records point to the pods' names. Defaults to the records of the cluster's peer Service.
                        type: string
                        minLength: 1
                        maxLength: 253
                      serviceName:
                        description: The SUFFIX in the name of the SRV records, _etcd-server-SUFFIX._tcp.
                        type: string
                        minLength: 1
                        maxLength: 63
                  restore:
                    description: The snapshot to start from. The fields are explained under the spec of a FairleadRestore. Defaults to the newest undamaged data that a cluster with this name and namespace has saved in spec.backup.store.
                    type: object
                    properties:
                      source:
                        type: object
                        x-kubernetes-validations:
                        - rule: "[has(self.backup), has(self.dataVolume), has(self.store) || has(self.path)].filter(given, given).size() <= 1"
                          message: "only one source may be set: backup, dataVolume, or store and path"
                        - rule: "[has(self.time), has(self.revision), has(self.backup) || has(self.dataVolume)].filter(given, given).size() <= 1"
                          message: "time and revision exclude each other, and do not apply to backup or dataVolume"
                        - rule: "!has(self.timeline) || !(has(self.backup) || has(self.dataVolume))"
                          message: "timeline does not apply to backup or dataVolume"
                        properties:
                          backup: {type: string, minLength: 1, maxLength: 63}
                          store:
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
                          path: {type: string, maxLength: 512, pattern: '^([.]?[A-Za-z0-9_][A-Za-z0-9_.:=+@-]*(/|$))+$'}
                          dataVolume: {type: string, minLength: 1, maxLength: 253}
                          time: {type: string, format: date-time}
                          revision: {type: integer, format: int64, minimum: 1}
                          timeline: {type: string, maxLength: 16, pattern: '^[0-9a-f]+$'}
                      users:
                        type: string
                        enum: [Keep, Reset]
                        default: Keep
                      bumpRevision:
                        type: integer
                        format: int64
                        minimum: 0
                        maximum: 1000000000000
                        default: 1000000000
                      timeoutSeconds: {type: integer, format: int32, minimum: 1, default: 3600}
                  joinExisting:
                    description: Takes over a running Fairlead cluster. Each of its members is replaced with a member that the operator manages.
                    type: object
                    required: [endpoints]
                    properties:
                      endpoints:
                        description: Client URLs of all existing members, without TLS.
                        type: array
                        minItems: 1
                        maxItems: 16
                        items: {type: string, maxLength: 512, pattern: '^(http://)?[^/,]+:[0-9]+$'}
              storage:
                type: object
                default: {size: 1Gi, reclaim: Delete, fixPermissions: false}
                properties:
                  size:
                    description: Size of each member's volume. The storage quota, which limits the size of all keys and values with their history, is a third of this size. A change expands the volumes. If the storage class cannot expand them, or the new size is smaller, the members are replaced one at a time.
                    type: string
                    maxLength: 32
                    pattern: '^[0-9]+(\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|Ei|k|M|G|T|P|E)?$'
                    default: 1Gi
                  storageClassName:
                    description: StorageClass of the volumes. If unset, the default class is used. A change replaces members on volumes of another class, one at a time.
                    type: string
                    minLength: 1
                    maxLength: 253
                  reclaim:
                    description: What happens to the volumes when the cluster, or a member of it, is deleted. With Delete, the volumes and their data are deleted. With Retain, they are kept, even if the namespace is deleted. A change takes effect immediately.
                    type: string
                    enum: [Delete, Retain]
                    default: Delete
                  fixPermissions:
                    description: Changes the volume's owner to the server's user in an init container that runs as root. Use it for volumes that ignore fsGroup, such as host paths. A change replaces the pods one at a time.
                    type: boolean
                    default: false
              resources:
                description: Requests and limits of each member's container. A change replaces the pods one at a time.
                type: object
                nullable: true
                properties:
                  requests:
                    description: Resource requests, such as cpu and memory.
                    type: object
                    maxProperties: 16
                    additionalProperties: {x-kubernetes-int-or-string: true}
                  limits:
                    x-kubernetes-validations:
                    - rule: "!('memory' in self) || string(self['memory']) == '0' || !quantity(string(self['memory'])).isLessThan(quantity('4Mi'))"
                      message: "the memory limit needs a unit such as Mi or Gi; m means thousandths of a byte"
                    description: Resource limits, such as cpu and memory. The memory limit determines how many keys the cluster can hold.
                    type: object
                    maxProperties: 16
                    additionalProperties: {x-kubernetes-int-or-string: true}
          status:
            type: object
            default: {observedGeneration: 0}
            x-kubernetes-validations:
            - rule: "!has(oldSelf.clusterID) || (has(self.clusterID) && self.clusterID == oldSelf.clusterID) || (has(self.intent) && has(oldSelf.intent) && self.intent.token != oldSelf.intent.token)"
              message: "status.clusterID cannot be changed once it is set"
            properties:
              observedGeneration: {type: integer, format: int64, minimum: 0, description: The metadata.generation that this status reflects.}
              clusterID:
                description: Cluster ID in hexadecimal. Set when a quorum has confirmed the initial member list.
                type: string
                maxLength: 16
              replicas: {type: integer, format: int32, description: Number of pods.}
              readyReplicas: {type: integer, format: int32, description: Number of healthy members.}
              voters: {type: integer, format: int32, description: Number of voting members.}
              selector: {type: string, maxLength: 512, description: "Label selector of the pods, for kubectl scale and autoscalers."}
              leader: {type: string, maxLength: 63, description: Name of the leader.}
              quorum: {type: string, maxLength: 64, description: "The healthy members, the voting members, and the members needed for a quorum, in the form 2/3 (needs 2)."}
              version: {type: string, maxLength: 64, description: Lowest etcd API version among the reachable members.}
              fairleadVersion: {type: string, maxLength: 64, description: Lowest version of Fairlead among the members.}
              operatorLease: {type: string, maxLength: 320, description: "Namespace and name of the operator's Lease. A running operator keeps renewing that Lease. If the renewals have stopped, this status may be out of date."}
              dbSize: {type: string, maxLength: 64, description: Largest database size among the members.}
              replication:
                description: The cluster's role in replication. The lag is refreshed once a minute.
                type: object
                properties:
                  role: {type: string, maxLength: 16, description: "The role is Primary for a cluster that accepts writes, Standby for one that copies its source, and Demoted for a former primary that does not follow the new primary yet."}
                  timeline: {type: string, maxLength: 16, description: "ID of the cluster's timeline, which is its current history of writes. The ID changes whenever a standby becomes the primary."}
                  lagSeconds: {type: integer, format: int64, description: "Number of seconds by which the standby's data is behind its source."}
                  lagRevisions: {type: integer, format: int64, description: Number of revisions that the standby lacked at its last contact with the source.}
              archive:
                description: The continuous backup, as last reported by the archiver pod that writes it. This status is refreshed once a minute.
                type: object
                properties:
                  pod: {type: string, maxLength: 63, description: Name of the archiver pod.}
                  location: {type: string, maxLength: 2048, description: URL of the archive.}
                  firstRecoverableTime: {type: string, format: date-time, description: Earliest time that can be restored.}
                  lastRecoverableTime: {type: string, format: date-time, description: Latest time that can be restored.}
                  lagSeconds: {type: integer, format: int64, description: "Number of seconds by which the archive is behind. The writes of those last seconds may not be in the backup store yet."}
                  gaps: {type: integer, format: int64, description: "Number of periods between the first and the last recoverable time that cannot be restored."}
                  lastGapTime: {type: string, format: date-time, description: "End of the newest period that cannot be restored. A period in which the cluster was a standby does not count."}
              lastRestore:
                description: The most recent restore. It discarded the writes that were made between snapshotTime and time.
                type: object
                properties:
                  name: {type: string, maxLength: 63, description: Name of the FairleadRestore.}
                  location: {type: string, maxLength: 2048, description: URL of the snapshot.}
                  snapshotTime: {type: string, format: date-time, description: "Time when the snapshot was taken. It is not set if the data came from a member's volume, or from a snapshot that another tool saved."}
                  time: {type: string, format: date-time, description: Time when the restore replaced the data.}
              intent:
                description: The operator's record of the members and of the change in progress. The operator writes each change here before making it, so that it can resume after a restart. Do not edit it.
                type: object
                required: [token, members]
                x-kubernetes-validations:
                - rule: "self.token == oldSelf.token || (has(self.operation) && self.operation.kind in ['RecoverQuorum', 'Restore', 'Reseed'])"
                  message: "status.intent.token (the initial cluster token) can only be changed by a restore, a quorum recovery or a reseed"
                - rule: "self.members.all(m, oldSelf.members.all(o, o.name != m.name || ((!has(o.volumeUID) || (has(m.volumeUID) && m.volumeUID == o.volumeUID)) && (!has(o.memberUID) || (has(m.memberUID) && m.memberUID == o.memberUID)) && (!has(o.memberID) || (has(m.memberID) && m.memberID == o.memberID)) && (!has(o.started) || !o.started || (has(m.started) && m.started)))))"
                  message: "volumeUID, memberUID, memberID and started cannot be changed once they are set"
                - rule: "!has(oldSelf.operations) || (has(self.operations) && self.operations >= oldSelf.operations)"
                  message: "status.intent.operations counts membership changes and must not decrease"
                properties:
                  token: {type: string, minLength: 1, maxLength: 128, description: The --initial-cluster-token of the members.}
                  members:
                    description: Current and planned members.
                    type: array
                    maxItems: 9
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [name]
                    items:
                      type: object
                      required: [name]
                      properties:
                        name: {type: string, minLength: 1, maxLength: 63, description: Name of the FairleadMember and of its pod.}
                        memberUID: {type: string, maxLength: 64, description: UID of the FairleadMember.}
                        volumeUID: {type: string, maxLength: 64, description: UID of the PersistentVolumeClaim that the member is permanently bound to.}
                        memberID: {type: string, maxLength: 16, description: Member ID in hexadecimal.}
                        started: {type: boolean, description: "True if the member has run. The operator never again starts such a member with --initial-cluster-state=new."}
                        joined: {type: boolean, description: True if the member was added to a running cluster.}
                        placedBy:
                          description: The spec.scheduling with which the pod was last scheduled. This record is kept until the pod has been scheduled with the current spec.scheduling.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        served:
                          description: The pod settings with which the member was last ready. This record is kept until the member is ready with the settings of the current spec.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        updating: {type: boolean, description: True if the rolling update has reached this member.}
                        leftBehind: {type: boolean, description: True if the pod cannot be scheduled with its volume under the new spec.scheduling. It keeps the previous constraints until the operator replaces the member.}
                        outside: {type: boolean, description: True for one of the original members of a cluster that the operator takes over with spec.bootstrap.joinExisting. The operator does not run it.}
                  lostTimeline: {type: string, maxLength: 16, description: "If this cluster was promoted by force because its source was lost, the timeline of that source. The operator demotes the source if it returns."}
                  formerMembers:
                    description: Removed members, oldest first. Each is listed at least until its pod has ended, and the list holds at most 64.
                    type: array
                    maxItems: 64
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [name]
                    items:
                      type: object
                      required: [name]
                      properties:
                        name: {type: string, minLength: 1, maxLength: 63, description: Name of the removed member.}
                        memberID: {type: string, maxLength: 16, description: ID of the removed member.}
                        keepVolume: {type: boolean, description: "True if the member's volume holds the data from before a restore or quorum recovery. The operator keeps such a volume while the cluster exists, so delete it when you do not need it."}
                        scratch: {type: boolean, description: True if the volume was created for a restore that was not carried out or has the data of a drill. It is deleted regardless of spec.storage.reclaim.}
                  operations:
                    description: Sequence number of the latest membership change.
                    type: integer
                    format: int64
                    minimum: 0
                  foundingUID: {type: string, maxLength: 64, description: "UID of the earlier FairleadCluster of this name, whose members this cluster has adopted."}
                  previousImage: {type: string, maxLength: 512, description: "The previous image, while a rolling update is in progress."}
                  gate: {type: string, enum: [Open, UntilStandby, UntilChecked], description: "Whether the members reject clients until the cluster has become a standby, or until its source is known to be no primary."}
                  sourceChecks: {type: integer, format: int32, description: Number of times that the operator has decided the cluster's role.}
                  seeded: {type: boolean, description: True if the cluster's data comes from its source.}
                  reseededBy: {type: string, maxLength: 64, description: UID of the last FairleadOperation that replaced the data with the source's.}
                  ancestry: {type: string, maxLength: 1024, description: "The timelines of the cluster's data, which an automatic restore follows."}
                  storeCheck:
                    description: The search of the backup store for backups of earlier clusters with this name.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  envSecrets: {type: string, maxLength: 64, description: A hash of the Secrets that spec.pods.env refers to.}
                  envSecretChanges: {type: integer, format: int32, description: Number of times that those Secrets have changed. Each change starts a rolling update.}
                  finalBackupOutdated: {type: boolean, description: "The keys have changed since the final backup, so the deleted cluster keeps its volumes."}
                  restoreIDs:
                    description: The IDs of completed FairleadRestores.
                    type: array
                    maxItems: 256
                    items: {type: string, maxLength: 63}
                  move:
                    description: The latest attempt to move a member away from a node or zone that runs too many members.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  secrets: {type: boolean, description: True if the cluster has certificate Secrets.}
                  resizes: {type: boolean, description: True while members are replaced because their volume size differs from target.storageSize.}
                  credential: {type: string, maxLength: 64, description: The resourceVersion of the Secret from which the root password was set.}
                  revision: {type: integer, format: int64, description: "A revision that the cluster has reached, updated every 100,000,000 revisions. A restore adds its bumpRevision to at least this revision."}
                  restore:
                    description: The FairleadRestore for which a volume is being prepared.
                    type: object
                    required: [name, uid, member]
                    properties:
                      name: {type: string, maxLength: 63}
                      uid: {type: string, maxLength: 64}
                      member: {type: string, maxLength: 63}
                      memberUID: {type: string, maxLength: 64}
                      volumeUID: {type: string, maxLength: 64}
                      snapshot: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  lastRestore:
                    description: The last FairleadRestore that replaced the members.
                    type: object
                    properties:
                      name: {type: string, maxLength: 63}
                      uid: {type: string, maxLength: 64}
                      time: {type: string, format: date-time}
                      snapshot: {type: object, x-kubernetes-preserve-unknown-fields: true}
                      backupDue: {type: boolean}
                  operation:
                    description: The membership change in progress.
                    type: object
                    required: [kind, member]
                    properties:
                      kind: {type: string, maxLength: 64, description: "AddMember, RemoveMember, RecoverQuorum, Restore or Reseed."}
                      member: {type: string, maxLength: 63, description: Name of the member being added or removed.}
                      reason: {type: string, maxLength: 128, description: Reason for the change.}
                      deadline: {type: string, format: date-time, description: A new member that has not responded by this time is removed.}
                      survivor: {type: string, maxLength: 63, description: The member whose data is used for a quorum recovery.}
                      replaces: {type: string, maxLength: 63, description: The member to remove after the new member is promoted.}
                  target:
                    description: The spec fields that the operator has accepted and uses to create members.
                    type: object
                    properties:
                      replicas: {type: integer, format: int32}
                      image: {type: string, maxLength: 512}
                      storageSize: {type: string, maxLength: 32}
                      storageClassName: {type: string, maxLength: 253}
                      fixPermissions: {type: boolean}
                      quota: {type: string, maxLength: 32}
                      autoCompaction:
                        type: object
                        properties:
                          mode: {type: string, maxLength: 16}
                          retention: {type: string, maxLength: 16}
                      pods: {type: object, x-kubernetes-preserve-unknown-fields: true}
                      scheduling: {type: object, x-kubernetes-preserve-unknown-fields: true}
                      audit: {type: object, x-kubernetes-preserve-unknown-fields: true}
                      hasLimits: {type: boolean}
                      grown: {type: boolean}
                      protocols:
                        type: object
                        properties:
                          peers: {type: string, maxLength: 16}
                          clients: {type: string, maxLength: 16}
                      bootstrap:
                        type: object
                        properties:
                          mode: {type: string, maxLength: 16}
                          static: {type: object}
                          discovery:
                            type: object
                            properties:
                              endpoints:
                                type: array
                                maxItems: 16
                                items: {type: string, maxLength: 512}
                              token: {type: string, maxLength: 128}
                              embedded: {type: boolean}
                              url: {type: string, maxLength: 512}
                          joinExisting:
                            type: object
                            properties:
                              endpoints:
                                type: array
                                maxItems: 16
                                items: {type: string, maxLength: 512}
                          dnsSRV:
                            type: object
                            properties:
                              domain: {type: string, maxLength: 253}
                              serviceName: {type: string, maxLength: 63}
                          clusterDomain: {type: string, maxLength: 253}
                      resources:
                        type: object
                        properties:
                          requests:
                            type: object
                            maxProperties: 16
                            additionalProperties: {x-kubernetes-int-or-string: true}
                          limits:
                            type: object
                            maxProperties: 16
                            additionalProperties: {x-kubernetes-int-or-string: true}
              members:
                description: One entry for each member.
                type: array
                maxItems: 16
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string, maxLength: 63, description: Name of the FairleadMember and of its pod.}
                    id: {type: string, maxLength: 16, description: Member ID in hexadecimal.}
                    ready: {type: boolean, description: True if the member is healthy.}
                    role: {type: string, enum: [Leader, Follower, Learner, Unknown], description: Raft role of the member. A learner replicates data but does not vote.}
                    version: {type: string, maxLength: 64, description: The etcd API version that the member reports.}
                    fairleadVersion: {type: string, maxLength: 64, description: Fairlead version of the member.}
                    volumeUID: {type: string, maxLength: 64, description: UID of the member's PersistentVolumeClaim.}
                    reason: {type: string, maxLength: 128, description: Reason for the member's health status.}
              plan:
                description: The operator's next action, or the reason why there is none.
                type: object
                properties:
                  next: {type: string, maxLength: 128, description: "The next action and the object that it changes, or None."}
                  why: {type: string, maxLength: 4096, description: "Reason for the next action, or for doing nothing."}
              conditions:
                description: Current conditions of the cluster.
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
