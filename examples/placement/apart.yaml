# Never runs the two databases on one node (docs/how-to/ha.md).
apiVersion: quorate.dev/v1alpha1
kind: HARule
metadata: { name: databases-apart, namespace: lab }
spec:
  guestAffinity: { affinity: Apart, guestNames: [db1, db2] }
