# Apply at the standby: web1 stops at the primary and starts here. Keep it out of Git.
apiVersion: quorate.dev/v1alpha1
kind: Promotion
metadata: { name: web1, namespace: lab }
spec: { guestNames: [web1], type: Planned }
