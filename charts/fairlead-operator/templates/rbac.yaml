{{- $kind := empty .Values.watchNamespace | ternary "ClusterRole" "Role" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fairlead-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
# Grants only the permissions that the operator uses, without wildcards.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: fairlead-operator
  {{- with .Values.watchNamespace }}
  namespace: {{ . }}
  {{- end }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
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
{{- if empty .Values.watchNamespace }}
# Used to spread members across nodes and to detect local volumes whose node was deleted.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list{{ if .Values.protectVolumes }}, patch{{ end }}]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: fairlead-operator
  {{- with .Values.watchNamespace }}
  namespace: {{ . }}
  {{- end }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: fairlead-operator
subjects:
- kind: ServiceAccount
  name: fairlead-operator
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fairlead-operator-leader
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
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
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fairlead-operator-leader
subjects:
- kind: ServiceAccount
  name: fairlead-operator
  namespace: {{ .Release.Namespace }}
