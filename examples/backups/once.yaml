# One backup, and its restore as a second guest. Keep these out of Git: each new object acts again.
apiVersion: quorate.dev/v1alpha1
kind: Backup
metadata: { name: web1-manual, namespace: lab }
spec: { guestName: web1, storeName: vault }
---
apiVersion: quorate.dev/v1alpha1
kind: Restore
metadata: { name: web1-copy, namespace: lab }
spec: { backupName: web1-manual, guestName: web1-copy }
