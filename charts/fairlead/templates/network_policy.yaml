{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fairlead.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "fairlead.memberLabel" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  # Members also need the client port, because `fairleadctl status` in one pod queries all members.
  - ports:
    - port: 2379
    - port: 2380
    from:
    - podSelector:
        matchLabels:
          {{- include "fairlead.memberLabel" . | nindent 10 }}
  - ports:
    - port: 2379
    from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .Values.networkPolicy.operatorNamespace }}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: fairlead-operator
    - podSelector:
        matchLabels:
          fairlead.io/job-of: {{ include "fairlead.name" . }}
    {{- if .Values.proxy.enabled }}
    - podSelector:
        matchLabels:
          {{- include "fairlead.proxyLabels" . | nindent 10 }}
    {{- end }}
    {{- with .Values.networkPolicy.clientsFrom }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.networkPolicy.metricsFrom }}
  - ports:
    - port: 2381
    from:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if hasKey (.Values.spec.backup | default dict) "continuous" }}
---
# The operator reads the recoverable times from the archiver.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fairlead.name" . }}-archiver
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      fairlead.io/agent-of: {{ include "fairlead.name" . }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: 2381
    from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .Values.networkPolicy.operatorNamespace }}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: fairlead-operator
    {{- with .Values.networkPolicy.metricsFrom }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- if .Values.networkPolicy.egress }}
{{- $pods := dict "members" (include "fairlead.memberLabel" .) "jobs" (printf "fairlead.io/job-of: %s" (include "fairlead.name" .)) }}
{{- if .Values.proxy.enabled }}{{ $_ := set $pods "proxy" (include "fairlead.proxyLabels" .) }}{{ end }}
{{- range $name, $labels := $pods }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fairlead.name" $ }}-{{ $name }}-egress
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "fairlead.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- $labels | nindent 6 }}
  policyTypes: [Egress]
  egress:
  {{- if eq $name "jobs" }}
  - {}
  {{- else }}
  - to:
    - podSelector:
        matchLabels:
          {{- include "fairlead.memberLabel" $ | nindent 10 }}
  # Policies match the port of the DNS pod, which is not always 53.
  - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}, {port: dns, protocol: UDP}, {port: dns-tcp, protocol: TCP}]
  {{- end }}
{{- end }}
{{- end }}
{{- if .Values.proxy.enabled }}
---
# Access to a proxy grants access to the cluster. Proxy metrics are served on the client port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fairlead.name" . }}-proxy
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.proxyLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "fairlead.proxyLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  {{- with .Values.networkPolicy.clientsFrom }}
  ingress:
  - ports:
    - port: 2379
    from:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
