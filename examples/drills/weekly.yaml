# Boots a clone of web1's newest copy each Sunday (docs/how-to/drills.md).
apiVersion: quorate.dev/v1alpha1
kind: FailoverTest
metadata: { name: web1-drill, namespace: lab }
spec:
  guestName: web1
  readiness: { type: Console, text: "login:" }
  schedule: sun 04:00
