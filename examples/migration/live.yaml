# Moves web1 once, and fails rather than restart it (docs/how-to/migration.md).
apiVersion: quorate.dev/v1alpha1
kind: Migration
metadata: { name: web1-to-n2, namespace: lab }
spec: { guestName: web1, targetNodeName: n2, mode: Live }
