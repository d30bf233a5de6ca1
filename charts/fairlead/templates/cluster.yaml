{{- /*
If the values do not set spec.replicas or spec.storage.size, kubectl controls that field. If an earlier revision set the
field, omitting it would reset it to its default, so the live value is used.
*/ -}}
{{- $spec := deepCopy .Values.spec -}}
{{- $live := lookup "fairlead.io/v1alpha1" "FairleadCluster" .Release.Namespace (include "fairlead.name" .) -}}
{{- if and $live (not (hasKey $spec "replicas")) (ne (dig "metadata" "annotations" "fairlead.io/chart-sets-replicas" "" $live) "false") -}}
{{- $_ := set $spec "replicas" $live.spec.replicas -}}
{{- end -}}
{{- $storage := $spec.storage | default dict -}}
{{- if and $live (not (hasKey $storage "size")) (ne (dig "metadata" "annotations" "fairlead.io/chart-sets-storage-size" "" $live) "false") -}}
{{- $_ := set $spec "storage" (set $storage "size" $live.spec.storage.size) -}}
{{- end -}}
apiVersion: fairlead.io/v1alpha1
kind: FairleadCluster
metadata:
  name: {{ include "fairlead.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.labels" . | nindent 4 }}
  annotations:
    fairlead.io/chart-sets-replicas: {{ hasKey $spec "replicas" | quote }}
    fairlead.io/chart-sets-storage-size: {{ hasKey $storage "size" | quote }}
    {{- if .Values.keepOnUninstall }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  {{- toYaml $spec | nindent 2 }}
