# The other site, and what this one accepts from it. "kubectl quorate peer pair" writes this object (docs/how-to/second-site.md).
apiVersion: quorate.dev/v1alpha1
kind: ClusterPeer
metadata: { name: west, namespace: lab }
spec:
  addresses: [192.0.2.1, 192.0.2.2]
  # Copy status.localTrustRoots of the ClusterPeer at the other site. An empty list trusts nobody.
  trustRoots: []
  accept:
    guestNames: ["web-*", db1]
    storages: [{ from: tank, to: tank }]
    bridges: [{ from: br0, to: br0 }]
    room: 500Gi
