# Nightly backups of all guests. Create the Secret "vault" first (docs/how-to/backups.md).
apiVersion: quorate.dev/v1alpha1
kind: BackupStore
metadata: { name: vault, namespace: lab }
spec:
  secretName: vault
  s3: { url: "https://s3.example.com/backups/lab" }
---
apiVersion: quorate.dev/v1alpha1
kind: BackupPolicy
metadata: { name: nightly, namespace: lab }
spec:
  guestSelector: {}
  storeName: vault
  schedule: "02:00"
  retention: { daily: 7, weekly: 4, monthly: 12 }
