{{- if .Values.networkPolicy.enabled }}
{{- $bootstrap := .Values.spec.bootstrap | default dict }}
{{- $discovery := $bootstrap.discovery | default dict }}
{{- $registryLabel := printf "fairlead.io/cluster: %s-discovery" (include "fairlead.name" .) }}
{{- /* The source is admitted like a standby, because a switchover makes it one. */}}
{{- $standbys := .Values.networkPolicy.standbys | default list }}
{{- with dig "replication" "source" "clusterRef" dict .Values.spec }}{{ $standbys = append $standbys . }}{{ end }}
{{- $existingMembers := list }}
{{- if eq ($bootstrap.mode | default "") "JoinExisting" }}
{{- $existingMembers = .Values.networkPolicy.existingMembers }}
{{- if not (kindIs "slice" $existingMembers) }}{{ $existingMembers = .Values.networkPolicy.clientsFrom }}{{ end }}
{{- end }}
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
    {{- with $existingMembers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  # Jobs, the archiver and the replicator all have the label fairlead.io/job-of.
  - ports:
    - port: 2379
    from:
    {{- include "fairlead.operatorPeer" .Values.networkPolicy.operatorNamespace | nindent 4 }}
    - podSelector:
        matchLabels:
          fairlead.io/job-of: {{ include "fairlead.name" . }}
    {{- range $standbys }}
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .namespace | default $.Release.Namespace | quote }}
      podSelector:
        matchLabels:
          fairlead.io/job-of: {{ .name | quote }}
    {{- with .operatorNamespace }}
    {{- include "fairlead.operatorPeer" . | nindent 4 }}
    {{- end }}
    {{- end }}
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
---
# The operator reads the recoverable times from the archiver. Continuous backup may be turned on without Helm.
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
    {{- include "fairlead.operatorPeer" .Values.networkPolicy.operatorNamespace | nindent 4 }}
    {{- with .Values.networkPolicy.metricsFrom }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- if $discovery.embedded }}
---
# The embedded discovery service is a cluster of its own, with one member.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fairlead.name" . }}-registry
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{ $registryLabel }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: 2379
    from:
    {{- include "fairlead.operatorPeer" .Values.networkPolicy.operatorNamespace | nindent 4 }}
    - podSelector:
        matchLabels:
          {{- include "fairlead.memberLabel" . | nindent 10 }}
{{- end }}
{{- if .Values.networkPolicy.egress }}
{{- $pods := dict "members" (include "fairlead.memberLabel" .) "jobs" (printf "fairlead.io/job-of: %s" (include "fairlead.name" .)) }}
{{- if .Values.proxy.enabled }}{{ $_ := set $pods "proxy" (include "fairlead.proxyLabels" .) }}{{ end }}
{{- if $discovery.embedded }}{{ $_ := set $pods "registry" $registryLabel }}{{ end }}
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
  {{- if ne $name "registry" }}
  - to:
    - podSelector:
        matchLabels:
          {{- include "fairlead.memberLabel" $ | nindent 10 }}
  {{- end }}
  # Policies match the port of the DNS pod, which is not always 53.
  - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}, {port: dns, protocol: UDP}, {port: dns-tcp, protocol: TCP}]
  {{- end }}
  {{- if eq $name "members" }}
  {{- with $existingMembers }}
  - to:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $discovery.embedded }}
  - ports:
    - port: 2379
    to:
    - podSelector:
        matchLabels:
          {{ $registryLabel }}
  {{- end }}
  {{- with compact (append ($discovery.endpoints | default list) $discovery.url) }}
  # A policy cannot name a host, so the ports of the discovery service are allowed at any address.
  - ports:
    {{- range . }}
    - port: {{ include "fairlead.port" . }}
    {{- end }}
  {{- end }}
  {{- with $.Values.networkPolicy.extraEgress }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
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
