# One snapshot, and hourly ones of all web guests (docs/how-to/snapshots.md).
apiVersion: quorate.dev/v1alpha1
kind: GuestSnapshot
metadata: { name: before-upgrade, namespace: lab }
spec: { guestName: web1 }
---
apiVersion: quorate.dev/v1alpha1
kind: SnapshotPolicy
metadata: { name: hourly, namespace: lab }
spec:
  guestSelector: { matchLabels: { tier: web } }
  schedule: hourly
  retention: { last: 3, hourly: 24, daily: 7 }
