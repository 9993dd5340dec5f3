# Copies of web1 on the two other nodes, so that it can start there. A job is named <guest>.<target>.
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: web1.n2
  namespace: lab
spec:
  guestName: web1
  targetNodeName: n2
  schedule: "*/1"
---
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: web1.n3
  namespace: lab
spec:
  guestName: web1
  targetNodeName: n3
  schedule: "*/5"
