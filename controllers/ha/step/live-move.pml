/*
 * A live migration from S to T, with disks. X is any third node. The fence is taken as given (fencing.pml): only a host that is off is fenced.
 * At any step a host may lose power, an agent may die, the link, the leader or the API server may go, and the migration may be cancelled. Each
 * may return, or not. The CRM keeps nothing in memory here, so a new leader can do no worse.
 *
 * Checked: the guest never runs twice. It is resumed only on disks with all its writes, and boots without them only after a fence. The target
 * never discards disks that were handed over. When nothing more can happen, no process is paused, unless the target reaches neither the source's
 * agent nor the API server. Then it cannot tell a handover from a source that gave up (RESUMES_UNTOLD).
 *
 * With WITHOUT_HA no watchdog guards the guest. A host then outlives its Lease, and only a confirmation that it is off frees the guest.
 *
 * Differences from the code: the CRM reads cached Leases. A handover stays true, the Guest is reread before it is recorded, and an early
 * recovery is held by the start gate. That gate is one step here, and several in lifecycle.pml. Storage does not fail: the code stops
 * reporting a mark that it cannot settle, but only without a process. There is one attempt and no etcd restore.
 */
#ifndef FAULTS
#define FAULTS 4
#endif

mtype = { none, runs, paused, waits, sending, handed, incoming, complete, resumed, S, T, X };

mtype procS = runs, procT = none;
mtype markS = none, markT = none;      /* on disk */
mtype reportS = none, reportT = none;  /* in the Leases */
bool listsS = true, listsT = false;    /* the Lease names the guest */
bool heldS = true, heldT = true;       /* by its agent */
mtype owner = S;                       /* the binding */
bool recorded = false;                 /* the Guest has the target's run */
bool later = false;                    /* it has a later one */
byte step = 0;                         /* of the transfer, in the source's memory; 9: over */
bool told = false;                     /* in the source's memory: the target has confirmed the handover */
bool receiving = false;                /* in the target's memory */
mtype readS = none;                    /* in the target's memory: the source's report, read before the Guest */
bool hasRead = false;
bool upS = true, upT = true, agentS = true, agentT = true, link = true, api = true, leader = true;
bool lacksAddresses = false;           /* an agent has begun without the API server */
bool runsX = false;
bool hasS = true, hasT = false;        /* the disks have all that was written */
bool wasHanded = false, wasFenced = false;
bool outlivedLease = false;            /* the source stops repeating its handover to such a target */
byte faults = 0;

#define talk (agentS && agentT && link && !lacksAddresses)
/* The marks have the target's addresses. */
#ifdef NEEDS_OBJECTS
#define tells talk
#else
#define tells (agentS && agentT && link)
#endif
#define crm (api && leader)
#define needsS (procS != none)
#ifdef UNANNOUNCED
#define needsT false
#else
#define needsT (procT != none || markT != none)
#endif
#define onRecord (owner != S || recorded || later)
#define isArrival (owner == S && !recorded && !later && (reportS == handed || reportS == sending && reportT == resumed))
#define isAwaited (heldT && (reportT == incoming || reportT == complete))
#ifdef FORGETS_UNTOLD
#define owesWord false
#else
#define owesWord (!told && isAwaited && owner == T && !later)
#endif
#ifndef WITHOUT_HA
#define lostS (!heldS)
#define lostT (!heldT)
#elif defined(CONFIRMS_ONLY_OWNER)
#define lostS (!heldS && !upS)
#define lostT (!heldT && !upT)
#else
#define lostS (!heldS && !upS && (!listsT || !upT))
#define lostT (!heldT && !upT)
#endif
#ifdef STARTS_WITH_MARK
#define settledS true
#else
#define settledS (markS == none)
#endif

inline markTarget(phase) { markT = phase; hasRead = false; readS = none }
inline salvage() { procT = none; markTarget(none); receiving = false }
inline discard() { assert(!wasHanded); hasT = false; salvage() }
inline runOnS() { assert(procT != runs && !runsX); procS = runs; hasT = false }
inline runOnT() { assert(procS != runs && !runsX); procT = runs; hasS = false }
inline renewS() { reportS = markS; listsS = needsS; heldS = true }
inline renewT() { reportT = markT; listsT = needsT; heldT = true }

active proctype world() {
  do
  /* The source. */
  :: d_step { agentS && api && step == 0 && procS == runs -> markS = sending; renewS(); step = 1 }
  :: d_step { talk && api && step == 1 -> markT = incoming; receiving = true; procT = waits; renewT(); step = 2 }
  :: d_step { talk && step == 2 && receiving -> procS = paused; hasT = true; step = 3 }
  :: d_step { talk && step == 3 && receiving -> markTarget(complete); step = 4 }
  /* The request may arrive after its timeout. */
  :: d_step { agentT && step == 9 && receiving && markT == incoming -> markTarget(complete) }
#ifdef TELLS_BEFORE_MARK
  :: d_step { talk && step == 4 && markT == complete -> markT = resumed }
#endif
#ifdef API_IN_PAUSE
  :: d_step { agentS && api && step == 4 -> markS = handed; wasHanded = true; step = 9 }
#define mayGiveUp (step < 4)
#else
  :: d_step { agentS && step == 4 -> markS = handed; wasHanded = true; step = 9 }
#define mayGiveUp (step < 9)
#endif
  :: d_step { agentS && step > 0 && mayGiveUp -> step = 9 }                /* cancel, timeout, any error */
  :: d_step { agentS && step == 9 && markS == sending ->
       if :: procS == paused -> assert(hasS); runOnS() :: else -> skip fi; markS = none }
#ifdef RESUMES_FORGOTTEN
  :: d_step { agentS && procS == paused && step == 9 -> runOnS() }
#endif
  :: d_step { talk && step == 9 && markS == none && !wasHanded && (markT == incoming || markT == complete) -> discard() }
  :: d_step { tells && markS == handed && markT == complete -> markTarget(resumed) }
  :: d_step { tells && markS == handed && markT == resumed && !told -> told = true }
  :: d_step { agentS && markS == handed && procS == paused -> procS = none }
#ifdef FORGETS_UNRECORDED
  :: d_step { agentS && markS == handed && procS == none -> markS = none }
#else
  :: d_step { agentS && api && markS == handed && procS == none && onRecord && !owesWord -> markS = none }
#endif
  :: d_step { agentS && api && (reportS != markS || listsS != needsS || !heldS) -> renewS() }

  /* The target. */
  :: d_step { agentT && markT == resumed && procT == waits -> assert(hasT); runOnT() }
  :: d_step { agentT && markT == incoming && (!receiving || !link) -> discard() }
#ifdef RESUMES_UNTOLD
  :: d_step { agentT && markT == complete && !link && !api -> markT = resumed }
#endif
#ifdef GIVES_UP_WHEN_COMPLETE
  :: d_step { agentT && markT == complete && !link -> discard() }
#endif
  :: d_step { agentT && api && (markT == incoming || markT == complete) && (reportS != sending || !heldS) && !hasRead ->
       hasRead = true; readS = reportS }
  :: d_step { agentT && api && hasRead ->
       if
       :: readS != sending && recorded && !later && owner == T || readS == handed && !onRecord ->
          assert(markT == complete); markTarget(resumed)
       :: readS == none && !onRecord -> discard()
       :: else -> if :: markT == complete -> salvage() :: else -> discard() fi
       fi
     }
  :: d_step { agentT && api && markT == resumed && procT != waits && (onRecord || reportS == none) -> markT = none }
  :: d_step { agentT && api && (reportT != markT || listsT != needsT || !heldT) -> renewT() }

  /* The CRM. */
  :: d_step { crm && isArrival -> owner = T; recorded = true }
  :: d_step { crm && !upS && heldS -> heldS = false; wasFenced = true }
  :: d_step { crm && !upT && heldT -> heldT = false; wasFenced = true }
#ifdef RECOVERS_AT_ONCE
  :: d_step { crm && owner == S && !heldS && !isArrival ->
#else
  :: d_step { crm && owner == S && lostS && !isArrival && !isAwaited ->
#endif
       /* Complete disks on a healthy target are reported by now. */
       assert(!(heldT && markT == complete)); owner = X }
  :: d_step { crm && owner == T && lostT -> owner = X }

  /* Starts, each through its gate. */
  :: d_step { agentS && api && heldS && owner == S && procS == none && settledS && !(heldT && listsT) ->
       assert(hasS || wasFenced); runOnS(); later = true; renewS() }
  :: d_step { agentT && api && heldT && owner == T && procT == none && markT == none && !(heldS && listsS) ->
       assert(hasT); runOnT(); later = true; renewT() }
  :: d_step { api && owner == X && !runsX && !(heldS && listsS) && !(heldT && listsT) ->
       assert(procS != runs && procT != runs); runsX = true; later = true; hasS = false; hasT = false }

  :: d_step { faults < FAULTS && upS -> faults++; upS = false; agentS = false; procS = none; step = 9; told = false }
  :: d_step { faults < FAULTS && upT -> faults++; upT = false; agentT = false; procT = none; receiving = false; markTarget(markT) }
  :: d_step { faults < FAULTS && agentS -> faults++; agentS = false; step = 9; told = false }
  :: d_step { faults < FAULTS && agentT -> faults++; agentT = false; receiving = false; markTarget(markT) }
  :: d_step { faults < FAULTS && link -> faults++; link = false }
  :: d_step { faults < FAULTS && api -> faults++; api = false }
  :: d_step { faults < FAULTS && leader -> faults++; leader = false }
  :: d_step { faults < FAULTS && !agentS -> faults++; upS = true; agentS = true; lacksAddresses = !api }
  :: d_step { faults < FAULTS && !agentT -> faults++; upT = true; agentT = true; lacksAddresses = !api }
  :: d_step { faults < FAULTS && !link -> faults++; link = true }
  :: d_step { faults < FAULTS && !api -> faults++; api = true; lacksAddresses = false }
  :: d_step { faults < FAULTS && !leader -> faults++; leader = true }
#ifdef WITHOUT_HA
  :: d_step { faults < FAULTS && api && heldS -> faults++; heldS = false }
  :: d_step { faults < FAULTS && api && heldT -> faults++; heldT = false; outlivedLease = true }
#else
  :: d_step { faults < FAULTS && api && owner != X -> faults++; owner = X }     /* the objects are deleted, and applied for another node */
#endif
  :: faults < FAULTS -> faults = FAULTS
  :: else ->
     assert(!(agentS && procS == paused));
     assert(!(agentS && agentT && wasHanded && procT == waits && (api || link && owner != X && !outlivedLease)));
     /* With everything whole, it runs, and no mark is left. */
     assert(!(agentS && agentT && crm) || (procS == runs || procT == runs || runsX) && markS == none && markT == none);
     break
  od
}
