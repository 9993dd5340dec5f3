# Each write of db1 completes on n2 too, so a failover to n2 loses none.
# See docs/how-to/synchronous-replication.md.
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: db1.n2
  namespace: lab
spec:
  guestName: db1
  targetNodeName: n2
  mode: Synchronous
  onTargetFailure: Continue
  # While the job is not in sync, a failover uses the last run.
  intervalSeconds: 60
