apiVersion: v2
name: fairlead-operator
description: Kubernetes operator for Fairlead, an etcd-compatible key-value store
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [etcd, key-value, operator]
annotations:
  artifacthub.io/license: Apache-2.0
