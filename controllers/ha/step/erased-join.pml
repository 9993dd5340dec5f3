/*
 * A declared node joins, and a restore of etcd erases that. The CRM never concludes that the node has not joined
 * (`mayHaveJoined` in ../view.ts).
 *
 * Each of these leaves out one rule, and must fail:
 *   NO_VERSIONS  the CRM ignores the version that the members report
 *   NO_RECORD    the CRM ignores that the Cluster's status has missed versions
 *   NO_REPORT    the assumption: a member that renews its Lease also writes its status within the fence delay
 */
byte running = 1;                            /* on the members */
byte published = 1, shown = 1, reported = 1; /* in etcd: the ConfigMap, the Cluster and a member's ClusterNode */
bool missed, hasReported, joined;

active proctype restored() {
  /* A join takes two versions: one adds the node, and one gives it votes. */
  do
  :: running < 4 -> running++; if :: running > 2 -> joined = true :: skip fi
  :: break
  od;
  do
  :: reported = running; hasReported = true
  :: reported > published -> published = reported + 1
  :: reported == published && published < 7 -> published++
  :: published > running -> running = published
  :: missed = missed || published > shown + 1; shown = published
  :: assert(!joined
#ifndef NO_VERSIONS
       || reported > shown
#endif
#ifndef NO_RECORD
       || missed
#endif
#ifndef NO_REPORT
       || !hasReported
#endif
     )
  od
}
