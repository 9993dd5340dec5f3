# Two hosts. Neither is a majority of two, so a QDevice gives a third vote. The chart runs its server with
# qnetd.enabled=true, on a Kubernetes node that is not a host. See docs/how-to/two-hosts.md.
apiVersion: v1
kind: Namespace
metadata:
  name: lab
---
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: lab
  namespace: lab
spec:
  links:
    - network: 10.6.0.0/24
    - network: 10.6.1.0/24
  qdevice:
    managed: true
  storages:
    - name: tank
      type: ZFS
      dataset: tank/guests
---
apiVersion: quorate.dev/v1alpha1
kind: ClusterNode
metadata:
  name: n1
  namespace: lab
---
apiVersion: quorate.dev/v1alpha1
kind: ClusterNode
metadata:
  name: n2
  namespace: lab
