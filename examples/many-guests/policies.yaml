# Three policies for any number of guests. To list the objects that they create:
#   kubectl get replicationjobs,haresources -n lab -l quorate.dev/policy
#
# Every guest is under HA, unless it opts out.
apiVersion: quorate.dev/v1alpha1
kind: HAPolicy
metadata:
  name: default
  namespace: lab
spec:
  guestSelector:
    matchExpressions:
      - { key: ha, operator: NotIn, values: ["false"] }
---
# The gold tier: copies on two other nodes, in other racks if possible, every minute. A failover loses about that much.
apiVersion: quorate.dev/v1alpha1
kind: ReplicationPolicy
metadata:
  name: gold
  namespace: lab
spec:
  guestSelector:
    matchLabels: { tier: gold }
  intervalSeconds: 60
  targets:
    count: 2
    topologyKey: rack
---
# All others, except those that need no copy: one copy, at night. A failover can lose a day.
apiVersion: quorate.dev/v1alpha1
kind: ReplicationPolicy
metadata:
  name: nightly
  namespace: lab
spec:
  guestSelector:
    matchExpressions:
      - { key: tier, operator: NotIn, values: [gold, scratch] }
  schedule: "22:30"
