{{/* Returns the cluster name. An invalid name fails here, before any resource is created. */}}
{{- define "fairlead.name" -}}
{{- $name := .Values.name | default .Release.Name }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) }}
{{- fail (printf "'%s' cannot be the name of a cluster: set `name` to at most 52 lower-case letters, digits and '-', starting with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* Returns "https" if TLS is enabled. The mode defaults to Auto if spec.tls is present. */}}
{{- define "fairlead.scheme" -}}
{{- if and (kindIs "map" .Values.spec.tls) (ne ((.Values.spec.tls | default dict).mode | default "Auto") "Off") }}https{{ else }}http{{ end }}
{{- end }}

{{- define "fairlead.proxySecret" -}}
{{- if and (not .Values.proxy.certificateSecret) (ne (.Values.spec.tls.mode | default "Auto") "Auto") }}
{{- fail "the proxies need a certificate: set `proxy.certificateSecret` to a Secret with tls.crt, tls.key and ca.crt" }}
{{- end }}
{{- .Values.proxy.certificateSecret | default (printf "%s-client" (include "fairlead.name" .)) }}
{{- end }}

{{/* These match the labels that the operator sets on its resources. */}}
{{- define "fairlead.labels" -}}
app.kubernetes.io/name: fairlead
app.kubernetes.io/instance: {{ include "fairlead.name" . }}
{{- end }}

{{- define "fairlead.memberLabel" -}}
fairlead.io/cluster: {{ include "fairlead.name" . }}
{{- end }}

{{/* Proxies must not have the member label, or the members' Services would select them. */}}
{{- define "fairlead.proxyLabels" -}}
app.kubernetes.io/name: fairlead-proxy
app.kubernetes.io/instance: {{ include "fairlead.name" . }}
{{- end }}

{{/* Takes a namespace and renders a NetworkPolicyPeer for the operator in that namespace, as an item of a list. */}}
{{- define "fairlead.operatorPeer" -}}
- namespaceSelector:
    matchLabels:
      kubernetes.io/metadata.name: {{ quote . }}
  podSelector:
    matchLabels:
      app.kubernetes.io/name: fairlead-operator
{{- end }}

{{/* Takes a URL or HOST:PORT and returns its port. */}}
{{- define "fairlead.port" -}}
{{- $address := regexReplaceAll "^https?://" . "" | splitList "/" | first }}
{{- regexFind ":[0-9]+$" $address | trimPrefix ":" | default (hasPrefix "https:" . | ternary "443" "80") | atoi }}
{{- end }}

{{/* Takes (list SELECTOR IMAGE) and renders the node labels. Images of 0.1.0 exist only for amd64. A null value removes a label. */}}
{{- define "fairlead.nodeSelector" -}}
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
