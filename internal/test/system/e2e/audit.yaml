# What the API server writes down: what agents ask it for, when it has answered.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: Metadata, users: ["system:serviceaccount:framedb:framedb"]}
- {level: None}
