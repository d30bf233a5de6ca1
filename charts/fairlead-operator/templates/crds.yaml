{{- /* Renders the CRDs from manifests/crds. They are templates because Helm never upgrades a chart's crds/ directory. */}}
{{- if .Values.crds.install }}
{{- range $path, $text := .Files.Glob "files/crds/*.yaml" }}
{{- $crd := fromYaml (toString $text) }}
{{- $_ := merge $crd.metadata (include "fairlead-operator.kept" $ | fromYaml) }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
