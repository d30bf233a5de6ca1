apiVersion: v2
name: fairlead
description: A cluster of Fairlead, a replicated, etcd-compatible key-value store; requires the fairlead-operator chart
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [etcd, key-value, database]
annotations:
  artifacthub.io/license: Apache-2.0
