/*
 * A guest without HA on two hosts. No watchdog ends it, so a host that is cut off runs it on, also after its Lease was taken. It starts by command
 * or with its host, moves when its agent has answered a stop, and is forced away from a host that is confirmed off. It never runs twice.
 *
 * A host that is cut off takes no step that needs the API server. The gate's reads are one step, because the code proves the Guest unchanged by
 * a compare-and-swap, and announces before it reads the Leases. A start that is refused for its data counts as an answered stop. An answer names
 * its command, so an old one never counts. Live migration is in live-move.pml.
 *
 * Each of these leaves out one rule, and must fail:
 *   FORCE_BY_TIME   a Lease that was taken counts as a confirmation
 *   NO_REREAD       the Lease is not read again before a forced binding
 *   NO_REVISION     a forced binding does not name the revision of the Guest
 *   NO_GATE         a start does not read the binding and the command again
 */
bit bound;        /* Guest.status.nodeName */
bit ranOn;        /* Guest.status.lastNodeName */
bool moving;      /* the command is Relocate */
bool answered;    /* the agent has stopped the guest for it */
bool changed;     /* the Guest was written since the CRM read it */
bool up[2] = true;
bool held[2] = true;
bool listed[2];   /* the Lease names the guest */
bool runs[2];
bool confirmed[2]; /* holds until the host acquires its Lease */
bool seenOff[2];   /* the CRM's stream of Leases shows the confirmation */

#define acts(i) (up[i] && held[i])

active [2] proctype host() {
  bit i = _pid;
  bool sawOwn = (i == 0); /* its cache shows the guest here, with a command that allows a start */
  byte step;              /* of a start: 1 announced, 2 recorded in the Guest */
end:
  do
  :: atomic { up[i] -> sawOwn = (bound == i && !moving) }
  :: atomic { acts(i) && sawOwn && step == 0 && !runs[i] -> listed[i] = true; step = 1 }
  :: atomic { acts(i) && step == 1 ->
       if
#ifndef NO_GATE
       :: bound != i || moving || (held[1 - i] && listed[1 - i]) -> step = 0; listed[i] = false
       :: else -> changed = true; ranOn = i; step = 2
#else
       :: changed = true; ranOn = i; step = 2
#endif
       fi }
  :: atomic { step == 2 -> runs[i] = true; step = 0; assert(!runs[1 - i]) }
  :: atomic { runs[i] -> runs[i] = false }
  :: atomic { acts(i) && step == 0 && !runs[i] -> listed[i] = false }
  :: atomic { acts(i) && step == 0 && bound == i && moving -> runs[i] = false; answered = true }
  :: atomic { up[i] -> up[i] = false; runs[i] = false; step = 0; held[i] = false }
  :: atomic { !up[i] -> confirmed[i] = true }
  :: atomic { !up[i] -> up[i] = true }
  :: atomic { up[i] && !held[i] -> held[i] = true; confirmed[i] = false; listed[i] = runs[i] || step > 0 }
  /* The start fails, or the agent restarts. */
  :: atomic { step > 0 -> step = 0 }
  /* The Lease is taken by time or released, for the guests under HA of the same host. */
  :: atomic { held[i] -> held[i] = false; listed[i] = false }
#ifdef FORCE_BY_TIME
  :: atomic { !held[i] -> confirmed[i] = true }
#endif
  :: atomic { seenOff[i] = confirmed[i] }
  od
}

active proctype crm() {
  bit from;
end:
  do
  :: atomic { !moving -> moving = true; answered = false }
  :: atomic { moving && answered -> bound = 1 - bound; moving = false }
  :: atomic { moving -> moving = false }
  /* A guest returns to its newest data without an answer of its agent. This is a compare-and-swap on the Guest. */
  :: atomic { !moving && bound != ranOn -> bound = ranOn }
  :: atomic { seenOff[bound] -> from = bound; changed = false }
     if
#ifndef NO_REREAD
     :: !confirmed[from]
     :: else ->
#else
     :: true ->
#endif
        atomic {
          if
#ifndef NO_REVISION
          :: changed
          :: else -> bound = 1 - from; moving = false
#else
          :: bound = 1 - from; moving = false
#endif
          fi
        }
     fi
  od
}
