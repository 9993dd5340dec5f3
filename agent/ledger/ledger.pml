/*
 * One guest, and one restore of etcd at any moment. Hosts lose power and boot at any time, and an agent is silent for
 * any time, so no timeout helps. Two hosts have a QDevice. The fence itself is in fencing.pml: here, a host that is no
 * member is off.
 *
 * The guest never runs twice in the cluster. Unless a person has confirmed a host as off, it never starts while the
 * objects lack its last run or its mirror.
 *
 * Each of these leaves out one rule, and must fail:
 *   NO_COUNT      a host forgets its Lease at boot
 *   NO_MAJORITY   a start does not wait for other agents
 *   NO_CLAIMS     a start ignores the claims in the Leases
 *   STAYS_SURE    a detected restore does not renew the wait for other agents (with two hosts)
 *   NO_WITNESSES  the assumption: half of the hosts have stored the last start and the mirror before the restore.
 *                 Of two hosts, one that outlives the other remembers a renewal since the backup
 */
#ifndef N
#define N 3
#endif
#define ALL ((1 << N) - 1)
#define me (1 << _pid)
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))
#define quorate (2 * size(up) >= N)

/* Sets of hosts. A fact is the latest start, or the beginning of a mirror. */
byte up = ALL, runs = 1;
byte bound = 1, listed = 1;     /* in etcd: the binding, and the Leases that name the guest */
byte savedBound, savedListed;
byte knows;                     /* the ledger has the latest fact since the backup */
byte counted, stored;           /* remembers a renewal after the backup: in memory, on disk */
byte flagged, claims;           /* the Lease reports the restore; it has the fact */
byte sure = ALL;                /* has verified the objects in this boot */
byte began = ALL;               /* has renewed its Lease in this boot */
byte met, savedMet;             /* of two hosts: the other's Lease reports a ring with this boot */
byte heard[N], absent[N];       /* for each host: who has renewed since it began; who was no member */
mtype = { Early, Saved, Restored };
mtype phase = Early;
bool lacks;                     /* the backup lacks a fact, and then the restored objects do */
bool confirmed;

inline fact() { if :: phase == Saved -> lacks = true; knows = 0 :: else fi }

inline store() {
#ifndef NO_COUNT
  stored = stored | counted & me;
#endif
  skip
}

inline renew() {
  if
  :: phase == Saved -> counted = counted | me
  :: phase == Restored && (counted & me) ->
     flagged = flagged | me; counted = counted & ~me; stored = stored & ~me; heard[_pid] = 0;
#ifndef STAYS_SURE
     sure = sure & ~me; absent[_pid] = 0; met = met & ~me
#endif
  :: else
  fi;
  if :: phase == Restored -> claims = claims | (knows & me) :: else fi;
  listed = listed & ~me | runs & me;
  began = began | me;
  if :: N == 2 -> met = met | up & ~sure & ~me :: else fi;
  for (k : 0 .. N - 1) { if :: (began & (~sure | flagged)) >> k & 1 -> heard[k] = heard[k] | me :: else fi };
  k = 0
}

/* The agent's Lease is as it left it. */
#define acts ((began & me) && quorate && !(flagged & me) && !(phase == Restored && (counted & me)))
#define witnesses (heard[_pid] & ~flagged | me)
#define awaited (ALL & ~witnesses & (met & me -> up : up | ~absent[_pid]))
#ifdef NO_MAJORITY
#define verified true
#else
#define verified (!(heard[_pid] & flagged & up) && (2 * size(witnesses) > N || !awaited))
#endif
#ifdef NO_CLAIMS
#define claimed false
#else
#define claimed (phase == Restored && lacks && (claims | knows & me))
#endif
/* An agent that has not renewed since the restore reports nothing to the controllers. */
#define reporters (phase == Restored -> up & ~counted & ~flagged : up)

active [N] proctype host() {
  byte k;
end:
  do
  :: d_step { up & me -> renew() }
  :: d_step { (up & me) && phase == Saved -> renew(); knows = knows | me; store() }
  /* With three hosts, those that are not absent are a majority. */
  :: d_step { N == 2 && acts && (sure & me) -> absent[_pid] = ALL & ~up; store() }
  :: d_step { up & me ->
       up = up & ~me; runs = runs & ~me; sure = sure & ~me; heard[_pid] = 0; counted = counted & ~me | stored & me;
       began = began & ~me; met = met & ~me; savedMet = savedMet & ~me }
  :: d_step { !(up & me) -> up = up | me }
  :: d_step { acts && !(sure & me) && verified -> sure = sure | me; heard[_pid] = 0;
       /* An agent stores a member long before that member has seen it renew. */
       if :: N == 2 && up == ALL -> absent[0] = 0; absent[1] = 0 :: else fi }
  :: d_step { acts && !(sure & me) && !(awaited & up) -> confirmed = true; sure = sure | me; heard[_pid] = 0 }
  :: d_step { acts && (sure & me) && bound == me && !(runs & me) && !(listed & ~me) && !claimed ->
       assert(!runs); assert(confirmed || !(phase == Restored && lacks));
       runs = me; renew(); fact() }
  :: d_step { acts && (runs & me) -> renew(); fact() }
  /* A move. */
  :: d_step { acts && bound == me -> runs = runs & ~me; renew(); bound = 1 << (_pid + 1) % N }
  /* A failover to this host. */
  :: d_step { acts && !(bound & up) && 2 * size(reporters) >= N && !(flagged & up) -> listed = listed & ~bound; bound = me }
  /* The restore is settled once all members have reported. The binding follows the process. */
  :: d_step { (flagged & up & me) && quorate && !(up & ~heard[_pid]) ->
       flagged = flagged & ~me; heard[_pid] = 0; if :: runs -> bound = runs :: else fi }
  od
}

#define alone ((absent[0] -> 1 : 0) | (absent[1] -> 2 : 0))

active proctype etcd() {
  d_step { phase = Saved; savedBound = bound; savedListed = listed; savedMet = met };
end:
  d_step {
#ifndef NO_WITNESSES
    !lacks || 2 * size(knows) >= N && (N > 2 || !((began | savedMet) & ~counted | alone & ~stored)) ->
#endif
    phase = Restored; bound = savedBound; listed = savedListed; met = savedMet;
    savedBound = 0; savedListed = 0; savedMet = 0 };
endRepair:
  d_step { claims -> lacks = false }
}
