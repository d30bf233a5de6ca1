{{- range $name, $spec := .Values.backupSchedules }}
{{- if not (or $spec.store $.Values.spec.backup) }}
{{- fail (printf "backupSchedules.%s has no backup store: set `spec.backup.store`" $name) }}
{{- end }}
---
apiVersion: fairlead.io/v1alpha1
kind: FairleadBackupSchedule
metadata:
  name: {{ include "fairlead.name" $ }}-{{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "fairlead.labels" $ | nindent 4 }}
spec:
  clusterRef:
    name: {{ include "fairlead.name" $ }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
