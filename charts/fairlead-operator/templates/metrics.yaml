{{- if .Values.metricsService.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: fairlead-operator-metrics
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
spec:
  clusterIP: None  # Only the leader exports cluster metrics, so each replica is scraped separately.
  selector:
    {{- include "fairlead-operator.label" . | nindent 4 }}
  ports:
  - name: metrics
    port: 8080
    targetPort: metrics
{{- end }}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: fairlead-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "fairlead-operator.label" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    honorLabels: true  # Keeps the namespace label of the cluster instead of that of the operator.
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fairlead-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead-operator.label" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "fairlead-operator.label" . | nindent 6 }}
  # Egress is unrestricted because there is no portable way to select the API server.
  policyTypes: [Ingress]
  {{- with .Values.networkPolicy.metricsFrom }}
  ingress:
  - ports:
    - port: metrics
    from:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
