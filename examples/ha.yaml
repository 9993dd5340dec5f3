# Prefer n1, then n2; when both are down, any other node that has a copy. When a better node is back, the guest returns to it.
apiVersion: quorate.dev/v1alpha1
kind: HAGroup
metadata:
  name: first-two
  namespace: lab
spec:
  nodes:
    - name: n1
      priority: 2
    - name: n2
      priority: 1
---
# Put the guest of this name under HA.
apiVersion: quorate.dev/v1alpha1
kind: HAResource
metadata:
  name: web1
  namespace: lab
spec:
  state: Started
  groupName: first-two
