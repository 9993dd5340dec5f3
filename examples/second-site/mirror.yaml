# Apply at the primary, after "kubectl quorate peer pair" has created the ClusterPeers (docs/how-to/second-site.md).
apiVersion: quorate.dev/v1alpha1
kind: Mirror
metadata: { name: web, namespace: lab }
spec:
  peerName: west
  guestSelector: { matchLabels: { tier: web } }
  schedule: "*/5"
