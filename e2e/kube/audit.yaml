# This audit policy logs only the operator's requests. See ../operator/replay.py.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: Metadata
  users: ["system:serviceaccount:fairlead-system:fairlead-operator"]
