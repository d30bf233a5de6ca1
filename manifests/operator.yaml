# The operator: kubectl apply -f manifests/crds -f manifests/operator.yaml
# Made from charts/fairlead-operator by `./dev test charts --rewrite`: change the chart instead.
apiVersion: v1
kind: Namespace
metadata:
  name: fairlead-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fairlead-operator
  namespace: fairlead-system
  labels:
    app.kubernetes.io/name: fairlead-operator
---
# Grants only the permissions that the operator uses, without wildcards.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-operator
  labels:
    app.kubernetes.io/name: fairlead-operator
rules:
- apiGroups: [fairlead.io]
  resources: [fairleadclusters]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [fairlead.io]
  resources: [fairleadmembers]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [fairlead.io]
  resources: [fairleadoperations]
  verbs: [list, watch, delete]
- apiGroups: [fairlead.io]
  resources: [fairleadbackups]
  verbs: [get, list, watch, create, delete]
- apiGroups: [fairlead.io]
  resources: [fairleadbackupschedules]
  verbs: [list, watch]
- apiGroups: [fairlead.io]
  resources: [fairleadrestores]
  verbs: [list, watch, create, delete]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch, create, delete]
- apiGroups: [fairlead.io]
  resources: [fairleadclusters/status, fairleadmembers/status, fairleadoperations/status,
              fairleadbackups/status, fairleadbackupschedules/status, fairleadrestores/status]
  verbs: [update]
# Required to set blockOwnerDeletion if the OwnerReferencesPermissionEnforcement admission plugin is enabled.
- apiGroups: [fairlead.io]
  resources: [fairleadclusters/finalizers, fairleadmembers/finalizers]
  verbs: [update]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, patch, delete]
# The operator reads Secrets only by name: TLS certificates, and Secrets that a spec references.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [get, create, patch]
# Used to spread members across nodes and to detect local volumes whose node was deleted.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list, patch]
---
# Adds Fairlead's kinds to the built-in roles. Kubernetes includes view in edit, and edit in admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-view
  labels:
    app.kubernetes.io/name: fairlead-operator
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [fairlead.io]
  resources: [fairleadclusters, fairleadclusters/scale, fairleadmembers, fairleadoperations,
              fairleadbackups, fairleadbackupschedules, fairleadrestores]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-edit
  labels:
    app.kubernetes.io/name: fairlead-operator
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [fairlead.io]
  resources: [fairleadclusters, fairleadclusters/scale, fairleadoperations, fairleadbackups, fairleadbackupschedules, fairleadrestores]
  verbs: [create, update, patch, delete, deletecollection]
# Deleting a member replaces it.
- apiGroups: [fairlead.io]
  resources: [fairleadmembers]
  verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fairlead-operator
  labels:
    app.kubernetes.io/name: fairlead-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fairlead-operator
subjects:
- kind: ServiceAccount
  name: fairlead-operator
  namespace: fairlead-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fairlead-operator-leader
  namespace: fairlead-system
  labels:
    app.kubernetes.io/name: fairlead-operator
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [fairlead-operator]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fairlead-operator-leader
  namespace: fairlead-system
  labels:
    app.kubernetes.io/name: fairlead-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fairlead-operator-leader
subjects:
- kind: ServiceAccount
  name: fairlead-operator
  namespace: fairlead-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: fairlead-operator
  namespace: fairlead-system
  labels:
    app.kubernetes.io/name: fairlead-operator
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: fairlead-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fairlead-operator
      annotations:
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: fairlead-operator
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsGroup: 65532
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: localhost/fairlead-operator:dev
        imagePullPolicy: IfNotPresent
        args:
        - --metrics-address=:8080
        - --default-image=localhost/fairlead:dev
        ports:
        - name: metrics
          containerPort: 8080
        livenessProbe:
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
        readinessProbe:
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 20m
            memory: 32Mi
---
# Enforces spec.deletionProtection in the API server, so it also works while the operator is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fairlead-deletion-protection
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [fairlead.io]
      apiVersions: [v1alpha1]
      operations: [DELETE]
      resources: [fairleadclusters]
  validations:
  - expression: "!has(oldObject.spec.deletionProtection) || !oldObject.spec.deletionProtection"
    message: "the cluster is protected: set spec.deletionProtection to false before you delete it"
---
# Warns about misspelled keys in free-form fields, and about missing units. It never rejects a request, so existing manifests still apply.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fairlead-spelling
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [fairlead.io]
      apiVersions: [v1alpha1]
      operations: [CREATE, UPDATE]
      resources: [fairleadclusters]
  variables:
  - name: spec
    expression: dyn(object.spec)
  validations:
  - expression: >-
      variables.spec.?resources.?requests.orValue({}).all(key,
      key in ['cpu', 'memory', 'ephemeral-storage'] || key.startsWith('hugepages-') || key.contains('/'))
    message: "spec.resources.requests has an unknown key: use cpu, memory or ephemeral-storage"
  - expression: >-
      variables.spec.?resources.?limits.orValue({}).all(key,
      key in ['cpu', 'memory', 'ephemeral-storage'] || key.startsWith('hugepages-') || key.contains('/'))
    message: "spec.resources.limits has an unknown key: use cpu, memory or ephemeral-storage"
  - expression: "!string(variables.spec.?resources.?requests.?memory.orValue('')).endsWith('m')"
    message: "spec.resources.requests.memory is in thousandths of a byte: use Mi"
  - expression: "!quantity(string(variables.spec.?storage.?size.orValue('1Gi'))).isLessThan(quantity('1Mi'))"
    message: "spec.storage.size needs a unit, such as 10Gi, because a plain number means bytes"
  - expression: variables.spec.?scheduling.?affinity.orValue({}).all(key, key in ['nodeAffinity', 'podAffinity', 'podAntiAffinity'])
    message: "spec.scheduling.affinity has an unknown key: use nodeAffinity, podAffinity or podAntiAffinity"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fairlead-deletion-protection
spec:
  policyName: fairlead-deletion-protection
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fairlead-spelling
spec:
  policyName: fairlead-spelling
  validationActions: [Warn]
