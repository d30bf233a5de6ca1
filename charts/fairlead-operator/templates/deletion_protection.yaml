{{- if .Values.crds.install }}
# Enforces spec.deletionProtection in the API server, so it also works while the operator is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fairlead-deletion-protection
  {{- with include "fairlead-operator.kept" . }}
  {{- nindent 2 . }}
  {{- end }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fairlead-deletion-protection
  {{- with include "fairlead-operator.kept" . }}
  {{- nindent 2 . }}
  {{- end }}
spec:
  policyName: fairlead-deletion-protection
  validationActions: [Deny]
{{- end }}
