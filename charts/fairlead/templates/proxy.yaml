{{- if .Values.proxy.enabled }}
{{- $name := include "fairlead.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-proxy
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.proxyLabels" . | nindent 4 }}
spec:
  internalTrafficPolicy: Local  # Routes clients to the proxy on their own node.
  selector:
    {{- include "fairlead.proxyLabels" . | nindent 4 }}
  ports:
  - name: client
    port: 2379
    targetPort: client
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}-proxy
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fairlead.proxyLabels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "fairlead.proxyLabels" . | nindent 6 }}
  updateStrategy:
    rollingUpdate:  # The new pod becomes ready before the old one terminates.
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        {{- include "fairlead.proxyLabels" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- $image := .Values.proxy.image | default .Values.spec.image | default (printf "%s/fairlead:%s" .Values.imageRegistry .Chart.AppVersion) }}
      {{- with include "fairlead.nodeSelector" (list .Values.proxy.nodeSelector $image) }}
      nodeSelector:
        {{- . | nindent 8 }}
      {{- end }}
      {{- with .Values.proxy.tolerations }}
      tolerations:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- with dig "pods" "securityContext" (dict "runAsUser" 65532 "runAsGroup" 65532) .Values.spec }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: proxy
        image: {{ $image }}
        imagePullPolicy: IfNotPresent
        args:
        - grpc-proxy
        - start
        - --listen-addr=:2379
        - --endpoints={{ include "fairlead.scheme" . }}://{{ $name }}-client.{{ .Release.Namespace }}.svc:2379
        - --advertise-client-url=http://{{ $name }}-proxy.{{ .Release.Namespace }}.svc:2379
        # The Service is only the initial endpoint. With the member list, the proxy can fail over before Kubernetes
        # detects a failed member.
        - --endpoints-auto-sync-interval=10s
        # Keepalives detect a failed node, which does not close its connections.
        - --dial-keepalive-time=5s
        - --dial-keepalive-timeout=5s
        {{- if eq (include "fairlead.scheme" .) "https" }}
        - --cacert=/etc/fairlead/tls/ca.crt
        - --cert=/etc/fairlead/tls/tls.crt
        - --key=/etc/fairlead/tls/tls.key
        {{- end }}
        {{- with .Values.proxy.args }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: client
          containerPort: 2379
        readinessProbe:  # Performs a read against the cluster.
          httpGet:
            path: /health
            port: client
          timeoutSeconds: 3
        livenessProbe:
          httpGet:
            path: /proxy/metrics
            port: client
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        {{- with .Values.proxy.resources }}
        resources:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if eq (include "fairlead.scheme" .) "https" }}
        volumeMounts:
        - name: certificates
          mountPath: /etc/fairlead/tls
          readOnly: true
      volumes:
      - name: certificates
        secret:
          secretName: {{ include "fairlead.proxySecret" . }}
        {{- end }}
{{- end }}
