{{/*
Resource names do not include the release name. A namespace can have only one operator (its replicas share one Lease), and only one
operator can be cluster-wide. Helm rejects a second release because its resources already exist.

This label selects the operator's pods. Do not change it: selectors are immutable, and every release of manifests/operator.yaml uses it.
*/}}
{{- define "fairlead-operator.label" -}}
app.kubernetes.io/name: fairlead-operator
{{- end }}

{{/* Renders the annotations of resources that must survive `helm uninstall` because clusters need them. */}}
{{- define "fairlead-operator.kept" -}}
{{- if .Values.crds.keep -}}
annotations:
  helm.sh/resource-policy: keep
{{- end }}
{{- end }}

{{/* Takes (list IMAGE REGISTRY) and prepends the registry unless the image has one (localhost, or a name with a dot or port). */}}
{{- define "fairlead-operator.image" -}}
{{- $image := index . 0 }}
{{- if not (regexMatch "^(localhost|[^/]*[.:][^/]*)/" $image) }}
{{- $image = printf "%s/%s" (index . 1) $image | trimPrefix "/" }}
{{- end }}
{{- $image }}
{{- end }}

{{/* Takes (list SELECTOR IMAGE) and renders the node labels. Images of 0.1.0 exist only for amd64. A null value removes a label. */}}
{{- define "fairlead-operator.nodeSelector" -}}
{{- $labels := contains ":0.1.0" (index . 1) | ternary (dict "kubernetes.io/arch" "amd64") dict }}
{{- range $name, $value := index . 0 }}
{{- if kindIs "invalid" $value }}
{{- $_ := unset $labels $name }}
{{- else }}
{{- $_ := set $labels $name $value }}
{{- end }}
{{- end }}
{{- with $labels }}{{ toYaml . }}{{ end }}
{{- end }}
