/*
 * One guest, and one restore of etcd at any moment. Hosts lose power and boot at any time, and an agent is silent for
 * any time, so no timeout helps. Two hosts have a QDevice. The fence itself is in fencing.pml: here, a host that is no
 * member is off, except that with DISARM it keeps its guest once the watchdogs are closed.
 *
 * The guest never runs twice in the cluster. Unless a person has confirmed a host as off, it never starts while the
 * objects lack its last run or its mirror. With DISKLESS the guest has no runs, so no ledger claims anything.
 *
 * With REQUEST, the backup has an open request that acts once, and the only fact is its end. An agent reads the request,
 * and then passes the barrier. Unless a person has confirmed a host as off, it never executes the revived request.
 *
 * Differences from the code:
 * - No start waits for a silent member, which the code does for 30 s.
 * - A host that was just cut off still runs. The witnesses detect the restore, and the CRM then waits for its fence.
 * - A host that renews nothing from a backup, through a start, to the restore has a gap longer than L.
 * - The file is written in the background, so storing is a step of its own. A restarted agent keeps its beat in /run.
 * - The controllers settle a restore in the step in which the agents resume. Only the simulator restores repeatedly.
 * - A confirmation that a host is off and a report in a released Lease are one set, `vacant`, which only DISARM
 *   needs. To limit the state space, a backup stores it for one host.
 * - A fenced host is always reset. In the code, one that is not withdraws its report of a restore, and starts nothing.
 * - Runs have no numbers. Only the simulator checks which history wins if hosts were confirmed off in turn.
 * - The hosts and their votes are fixed, no ledger is lost, and the Guest is not recreated.
 *
 * Each of these leaves out one rule, and must fail:
 *   NO_COUNT      a host forgets its Lease at boot
 *   NO_MAJORITY   a start does not wait for other agents
 *   NO_CLAIMS     a start ignores the claims in the Leases
 *   STAYS_SURE    a detected restore does not renew the wait for other agents (with two hosts)
 *   IGNORES_GAP   a gap in renewals does not renew that wait (with three hosts)
 *   TRUSTS_TIME   a restore is settled without a confirmation that the absent hosts are off (with DISARM)
 *   OLD_REPORTS   a detected restore keeps the restored confirmations and reports (with DISARM)
 *   NO_RECHECK    the barrier relies on the last renewal, and does not read the Lease again (with REQUEST)
 *   NO_SWITCH     only starts wait for other agents (with REQUEST)
 *   NO_WITHDRAWAL recovery leaves open requests alone (with REQUEST)
 *   STALE_READ    a request that was read before the barrier rose is executed after it has lifted (with REQUEST)
 *   TRUSTS_RING   a host that shared a ring with this one is not awaited, even if it reports the restore (with REQUEST)
 *   NO_WITNESSES  the assumption: half of the hosts have stored the last fact before the restore.
 *                 Of two hosts, one that stays up or outlives the other remembers a renewal since the backup
 */
#ifndef N
#define N 3
#endif
#define ALL ((1 << N) - 1)
#define me (1 << _pid)
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))
#define quorate (2 * size(up) >= N)

/* Sets of hosts. A fact is the latest start, the beginning of a mirror, or a disarm. */
byte up = ALL, runs = 1;
byte bound = 1, listed = 1;     /* in etcd: the binding, and the Leases that name the guest */
byte savedBound, savedListed;
bool fenced, savedFenced;       /* in etcd: the Lease of the bound host is taken or released */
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
bool closed;                    /* the watchdogs are closed */
bool unguarded, savedUnguarded; /* in etcd: no timeout proves the guest stopped */
byte vacant, savedVacant;       /* was absent and ran nothing, and has not acquired its Lease since */

#ifdef REQUEST
bool requested = true;          /* in etcd: the request is open */
byte revived;                   /* has read the request from the restored objects */
#endif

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
#ifndef OLD_REPORTS
     vacant = 0;
#endif
#if defined(REQUEST) && !defined(STALE_READ)
     revived = revived & ~me;
#endif
#ifndef STAYS_SURE
     sure = sure & ~me; absent[_pid] = 0; met = met & ~me
#endif
  :: else
  fi;
  if :: phase == Restored -> claims = claims | (knows & me) :: else fi;
  listed = listed & ~me | runs & me;
  began = began | me;
  vacant = vacant & ~me;
  fenced = fenced && bound != me;
  if :: N == 2 -> met = met | up & ~sure & ~me :: else fi;
  for (k : 0 .. N - 1) { if :: (began & (~sure | flagged)) >> k & 1 -> heard[k] = heard[k] | me :: else fi };
  k = 0
}

inline settle() {
  flagged = flagged & up & ~me; unguarded = closed;
#if defined(REQUEST) && !defined(NO_WITHDRAWAL)
  requested = false;
#endif
  if :: runs & up -> bound = runs; fenced = false :: else fi
}

/* The agent's Lease is as it left it. */
#define acts ((began & me) && quorate && !(flagged & me) && !(phase == Restored && (counted & me)))
#define witnesses (heard[_pid] & ~flagged | me)
#ifdef TRUSTS_RING
#define hasMet (met & me)
#else
#define hasMet ((met & me) && !(flagged & ~me))
#endif
#define awaited (ALL & ~witnesses & (hasMet -> up : up | ~absent[_pid]))
#ifdef NO_MAJORITY
#define verified true
#else
#define verified (!(heard[_pid] & flagged & up) && (2 * size(witnesses) > N || !awaited))
#endif
#ifdef NO_RECHECK
#define passes ((began & me) && !(flagged & me) && (sure & me))
#elif defined(NO_SWITCH)
#define passes acts
#else
#define passes (acts && (sure & me))
#endif
#if defined(NO_CLAIMS) || defined(DISKLESS)
#define claimed false
#else
#define claimed (phase == Restored && lacks && (claims | knows & me))
#endif
/* A person confirms only hosts that are off. */
#define areOff (!(runs & ~up))
#if defined(TRUSTS_TIME) || !defined(DISARM)
#define accounted true
#else
#define accounted (!(ALL & ~up & ~vacant))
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
       up = up & ~me; runs = (closed -> runs : runs & ~me); sure = sure & ~me; heard[_pid] = 0; counted = counted & ~me | stored & me;
#ifdef REQUEST
       revived = revived & ~me;
#endif
       began = began & ~me; met = met & ~me; savedMet = savedMet & ~me }
  :: d_step { !(up & me) -> up = up | me }
#ifdef REQUEST
  :: d_step { acts && (sure & me) && phase == Saved && requested -> requested = false; renew(); fact() }
  /* Only the first host executes the request. It reads nothing while the barrier is closed. */
  :: d_step { _pid == 0 && (began & me) && phase == Restored && lacks && requested && (passes || (sure & counted & me)) -> revived = me }
  :: d_step { (revived & me) && passes -> assert(confirmed) }
#endif
#ifdef DISARM
  :: d_step { acts && !closed -> closed = true; unguarded = true; renew(); fact() }
  :: d_step { runs & ~up & me -> runs = runs & ~me }
  :: d_step { ~runs & ~up & me -> vacant = vacant | me }
#endif
  :: d_step { acts && !(sure & me) && verified -> sure = sure | me; heard[_pid] = 0;
       /* An agent stores a member long before that member has seen it renew. */
       if :: N == 2 && up == ALL -> absent[0] = 0; absent[1] = 0 :: else fi }
  :: d_step { acts && !(sure & me) && !(awaited & up) && areOff -> confirmed = true; sure = sure | me; heard[_pid] = 0 }
#ifndef REQUEST
  :: d_step { acts && (sure & me) && bound == me && !(runs & me) && !(listed & ~me) && !claimed ->
       assert(!runs);
#ifndef DISKLESS
       assert(confirmed || !(phase == Restored && lacks));
#endif
       runs = me; renew(); fact() }
  :: d_step { acts && (runs & me) -> renew(); fact() }
  /* A move. */
  :: d_step { acts && bound == me -> runs = runs & ~me; renew(); bound = 1 << (_pid + 1) % N }
  /* A fence needs reports. The failover to this host needs only its record, which a restore can bring back. */
  :: d_step { acts && !(bound & up) && 2 * size(reporters) >= N && !flagged && !(unguarded && !(vacant & bound)) ->
       listed = listed & ~bound; fenced = true }
  :: d_step { acts && fenced && !(flagged & up) -> fenced = false; bound = me }
#endif
  /* The restore is settled once all members have reported. The binding follows the process. */
  :: d_step { (flagged & up & me) && quorate && !(up & ~heard[_pid]) && accounted -> heard[_pid] = 0; settle() }
  :: d_step { acts && flagged && !(flagged & up) && accounted -> settle() }
  od
}

#define alone ((absent[0] -> 1 : 0) | (absent[1] -> 2 : 0))

active proctype etcd() {
  byte k;
  d_step { phase = Saved; savedBound = bound; savedListed = listed; savedMet = met; savedFenced = fenced;
    savedUnguarded = unguarded; savedVacant = vacant & 1 };
end:
  d_step {
#ifndef NO_WITNESSES
    !lacks || 2 * size(knows) >= N && (N > 2 || !((began | savedMet) & ~counted | alone & ~stored)) ->
#endif
    phase = Restored; bound = savedBound; listed = savedListed; met = savedMet; fenced = savedFenced; savedFenced = false;
    unguarded = savedUnguarded; savedUnguarded = false;
    vacant = savedVacant; savedVacant = 0;
#ifdef REQUEST
    requested = true;
#endif
#ifndef IGNORES_GAP
    /* A gap ends the verification, and renewals that were seen before it do not count. */
    for (k : 0 .. N - 1) {
      if :: N > 2 && lacks && !(counted >> k & 1) -> sure = sure & ~(1 << k); heard[k] = 0 :: else fi
    };
#endif
    savedBound = 0; savedListed = 0; savedMet = 0 };
#ifndef REQUEST
endRecovery:
  d_step { claims -> lacks = false }
#endif
}
