{{- /*
If the values do not set spec.replicas, `kubectl scale` controls the size. If an earlier revision set the field, omitting
it would reset it to 3, so the live value is used.
*/ -}}
{{- $spec := deepCopy .Values.spec -}}
{{- $live := lookup "fairlead.io/v1alpha1" "FairleadCluster" .Release.Namespace (include "fairlead.name" .) -}}
{{- if and $live (not (hasKey $spec "replicas")) (ne (dig "metadata" "annotations" "fairlead.io/chart-sets-replicas" "" $live) "false") -}}
{{- $_ := set $spec "replicas" $live.spec.replicas -}}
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
    {{- if .Values.keepOnUninstall }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  {{- toYaml $spec | nindent 2 }}
