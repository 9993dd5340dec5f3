# Copies of web1 on the two other nodes, so that it can start there. A job is named <guest>.<target>.
# Each is updated every minute, so a failover loses about the last minute of writes.
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: web1.n2
  namespace: lab
spec:
  guestName: web1
  targetNodeName: n2
  intervalSeconds: 60
---
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: web1.n3
  namespace: lab
spec:
  guestName: web1
  targetNodeName: n3
  intervalSeconds: 60
