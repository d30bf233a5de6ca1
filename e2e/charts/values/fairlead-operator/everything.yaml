image:
  registry: registry.example.com:5000
  repository: team/fairlead-operator
  tag: 0.1.0
serverImage: docker.io/team/fairlead:0.1.0
imagePullSecrets: [{name: first}, {name: second}]
replicas: 3
resources:
  limits: {cpu: 1, memory: 1Gi}
tolerations:
  - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]
priorityClassName: system-cluster-critical
podAnnotations: {example.com/note: "1", prometheus.io/port: "80"}
podLabels: {example.com/team: storage}
serviceAccount:
  annotations: {example.com/role: operator}
metricsService: {enabled: true}
podMonitor:
  enabled: true
  labels: {release: prometheus}
networkPolicy:
  enabled: true
  metricsFrom:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
      podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
dashboard: {enabled: true}
