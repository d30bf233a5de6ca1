{{- if .Values.crds.install }}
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
  {{- range list "requests" "limits" }}
  - expression: >-
      variables.spec.?resources.?{{ . }}.orValue({}).all(key,
      key in ['cpu', 'memory', 'ephemeral-storage'] || key.startsWith('hugepages-') || key.contains('/'))
    message: "spec.resources.{{ . }} has an unknown key: use cpu, memory or ephemeral-storage"
  {{- end }}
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
  name: fairlead-spelling
spec:
  policyName: fairlead-spelling
  validationActions: [Warn]
{{- end }}
