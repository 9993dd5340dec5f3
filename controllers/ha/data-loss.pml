/*
 * When a failover may lose writes. A guest runs on host A, and has an asynchronous copy on host B, which stands for all other hosts. HA starts it
 * on B without a write only if it was running when A vanished. Fencing is taken as given (step/fencing.pml), and so is the age limit.
 *
 * The agent reports a stop in the same step, if it reaches the API server; the code does so within a second. A host that has missed a report is
 * heard by B for longer than the CRM tolerates. An agent that reboots reports before anything else happens to its guest.
 *
 * One case is left out, because no evidence of it remains: A stops the guest without the API server, and B loses power before it can tell.
 *
 * Each of these leaves out one rule, and must fail:
 *   NO_LIST       the CRM ignores the guests that the Lease lists
 *   NO_SILENCE    it trusts the list of a host that outlived its last renewal
 *   NO_SHUTDOWN   it trusts the list although B was shut down in order, and has not seen A since
 *   NO_VOIDING    the list of a fenced host stays valid when its agent is back
 */
bool upA = true, upB = true, api = true;
bool runs = true;      /* on A */
bool behind;           /* B's copy lacks a write */
bool crashedRunning;   /* the truth: A vanished under the guest, and is still gone */
bool listed = true;    /* A's Lease lists the guest */
bool vanished;         /* the CRM has kept that entry */
bool fenced;
bool outlived;         /* B has heard A after an event that A could not report */
bool seen = true;      /* B has seen A in this boot */
bool afterShutdown;    /* B has not seen A since its own orderly shutdown */

inline report() {
  if
  :: api ->
     listed = runs; fenced = false; outlived = false;
#ifndef NO_VOIDING
     vanished = false
#endif
  :: else -> outlived = outlived || upB
  fi
}

active proctype world() {
end:
  do
  :: atomic { upA && runs -> behind = true }
  :: atomic { upA && upB -> behind = false }
  :: atomic { upA && api -> report() }
  :: atomic { upA && !runs && api && upB -> runs = true; report() }
  :: atomic { upA && runs && (api || seen || afterShutdown) -> runs = false; report() }
  :: atomic { upA -> upA = false; crashedRunning = runs; runs = false }
  :: atomic { !upA && api -> upA = true; crashedRunning = false; report() }
  :: atomic { upA && upB -> seen = true; afterShutdown = false; outlived = outlived || listed != runs }
  :: atomic { upB && (listed == runs || crashedRunning) -> upB = false; seen = false; outlived = false }
  :: atomic { upB -> upB = false; seen = false; outlived = false; afterShutdown = true }
  :: atomic { !upB -> upB = true }
  :: api = !api
  :: atomic { api && upB && !upA && !fenced ->
       fenced = true;
       vanished = listed;
#ifdef NO_LIST
       vanished = true;
#endif
#ifndef NO_SILENCE
       vanished = vanished && !(seen && outlived);
#endif
#ifndef NO_SHUTDOWN
       vanished = vanished && (seen || !afterShutdown);
#endif
     }
  :: atomic { api && upB && !runs && (vanished || !behind) -> assert(!behind || crashedRunning); break }
  od
}
