/*
 * The fencing protocol, for spin. `make model` checks it; fencing-model.test.ts also checks that each broken variant is caught.
 *
 * One node A runs the only copy of a guest. B stands for the majority: it stays quorate and can run the guest. The CRM may
 * give the guest to B only under the rules of docs/internals/fencing-protocol.md. A step of the main loop is one tick of real time. In each
 * tick the environment may do one thing (cut, heal, freeze, kill, restart ...), then every part moves once, in an order in
 * which the later ones see the earlier ones of the same tick or of the last, as chosen at random.
 *
 * Times in ticks. The inequality that is to be proven enough:   M > T + F + W   (the "guard" is one tick here,
 * since a tick is the resolution of this world).
 *
 *   T  a cut-off corosync knows that it lost quorum at the latest T ticks after the cut; the others may drop it at once
 *   F  a proof of quorum is good for petting while it is at most F ticks old
 *   W  the watchdog resets the host W ticks after the last pet
 *   M  so long the majority must have reported a membership without A, without interruption
 *   L  so long A's Lease must not have changed
 *
 * With WITH_SILENCE there is a second proof beside M:   S > D + F + W
 *
 *   D  a proof of quorum needs a ping of at most this age that the majority has answered
 *   S  so long the majority must have heard no ping of A
 *
 * With WITH_LEASE A's host may also live by its Lease:   L > FL + W
 *
 *   FL  the word that the Lease was renewed is good for petting while the renewal was sent at most FL ticks ago
 *
 * Differences from the code:
 * - WITH_RESTORE waits for a silent member without a limit, and the code for 30 s. ledger.pml checks a start that does not wait at all.
 * - The CRM sees a report when it is written. The code's watch may be late, so it also dates a report by the reporter's uptime, and rereads
 *   the Leases before it takes one. That leaves only a delay which all reports share, and which A's last renewal is assumed to share.
 * - Any outage restarts the CRM's clocks. The code continues after a short one: a missed renewal or ring shows in the next read.
 * - A start is one step. The code arms first and reads last, so a start that stalls ends with the host's reset.
 * - The watchdog is never closed under the guest. Where the code closes it, the guest is unguarded, and no timeout moves it.
 * - The agent knows whether the guest runs. The code may not, and then waits for a poll if the watchdog is closed.
 * - WITH_SLEEP holds the guest on waking, and the code within 250 ms. Hence the assumption that hosts are not paused.
 */
#ifndef T
#define T 2
#endif
#ifndef F
#define F 1
#endif
#ifndef W
#define W 2
#endif
/*
 * With WITH_LATE_WATCHDOG the device fires at any time from W to 2 W, and a keeper that runs resets the host at W. The rule: the
 * delays count 2 W, because the keeper may be dead.
 */
#if defined(WITH_LATE_WATCHDOG) && !defined(BREAK_COUNT_ONCE)
#define AWAITED (2 * W)
#else
#define AWAITED W
#endif
#ifndef M
#define M (T + F + AWAITED + 1)
#endif
#ifndef L
#define L 3
#endif
#ifndef D
#define D 1
#endif
#ifndef S
#define S (D + F + AWAITED + 1)
#endif
#ifndef FL
#define FL 1
#endif
/* A reporter that is silent for longer begins anew (WITH_REPORTS). */
#ifndef FRESH
#define FRESH 2
#endif
/* How often the environment may do something in all: more finds more, and costs states. */
#ifndef FAULTS
#define FAULTS 5
#endif

/*
 * What may come on top, each by its own flag, so that a search stays small: WITH_LAG, WITH_GIVE_BACK, WITH_FORGETTING, WITH_SLEEP,
 * WITH_TIMINGS, WITH_RESTORE, WITH_SILENCE, WITH_LEASE, WITH_OVERRIDE, WITH_VACANCY. Beside each stands the rule that answers it,
 * and BREAK_... leaves that rule out.
 */

/* The environment. */
bool linkUp = true;         /* corosync traffic between A and the majority */
bool apiA = true;           /* A reaches the API server */
bool apiCrm = true;         /* the CRM reaches the API server */
bool corosyncRuns = true;   /* A's corosync process runs (dead or stopped: false) */
bool keeperRuns = true;
bool agentRuns = true;
bool hostFrozen = false;    /* everything on A but its watchdog and the guest's last write */
bool watchdogWorks = true;
bool override = false;      /* break glass: a configuration with fewer expected votes is published */
byte faults = 0;

/* Node A. */
bool quorateA = true;       /* what A's corosync believes */
byte sinceCut = 0;          /* ticks since the majority last could hear A, to T */
byte stale = 0;             /* ticks for which A's running corosync has been wrong, to T */
bool memberSeen = true;     /* the majority's membership holds A */
byte proofAge = 0;          /* age of the keeper's proof, to F + 1 */
byte petAge = 0;            /* ticks since the last pet, to W */
bool armed = true;
bool expiring = false;
bool guestA = true;         /* the guest runs on A */
byte epochA = 1;            /* the epoch in the agent's hands; 0: it holds no lease */
bool bootedA = true;        /* false: A was reset and stays down until the environment powers it on */
bool holdsBoot = true;      /* this boot of A holds or held a lease */

/* The store. */
byte epoch = 1;
bool takenByCrm = false;
bool ownerIsB = false;      /* the guest's binding */
bool renewed = false;       /* A's Lease changed in this tick */

#ifdef WITH_OVERRIDE
/*
 * A loads the override, and its end, at any later time or never. The rule: the store lists A from the moment when the override is published
 * until A reports a later configuration, and no time counts against A while it is listed.
 */
bool overrideA = false;     /* A runs the override's configuration, and may be quorate alone */
bool listed = false;
#else
#define overrideA false
#define listed false
#endif
#if defined(BREAK_IGNORE_OVERRIDE)
#define timeCounts true
#define mayTake true
#elif defined(BREAK_COUNT_WHILE_LISTED)
#define timeCounts (!override)
#define mayTake (!listed)
#else
#define timeCounts (!override && !listed)
#define mayTake true
#endif

#ifdef WITH_LAG
/* A's agent watches the binding. What it has of it may be of any time ago. The rule: a start is decided on a read, not on the watch. */
bool cachedOwnerIsB = false;
#endif
#ifdef BREAK_START_BY_CACHE
#define boundToA (!cachedOwnerIsB)
#else
#define boundToA (!ownerIsB)
#endif

#ifdef WITH_FORGETTING
/*
 * A's agent may be started anew in the same boot, with nothing in its memory. The rule: the host remembers which epoch this boot held, and
 * that it lost it. `lostByA` is for the assertion only: the Lease was taken while this boot ran the guest.
 */
bool lostByA = false;
#endif

#ifdef WITH_SLEEP
/* A sleeps and its watchdog with it: nothing runs, nothing counts. The rule: after that the guest stands still until the Lease is confirmed. */
bool asleep = false;
bool held = false;
#endif

/* The time-out of A's device, and by which one the CRM has set M. They change in two phases: the longer of two counts for M at any time. */
#ifdef WITH_TIMINGS
bool wantsLonger = false;   /* what the settings ask for: W, or W + 2 */
bool mIsLonger = false;     /* M holds for W + 2 */
bool deviceIsLonger = false;
bool reportedLonger = false;/* A's last word on its device */
#define timeout (W + 2 * deviceIsLonger)
#define delay (M + 2 * mIsLonger)
#define leaseDelay (L + 2 * mIsLonger)
#define MOST (M + 2)
#define MOST_L (L + 2)
#else
#define timeout W
#define delay M
#define leaseDelay L
#define MOST M
#define MOST_L L
#endif

#ifdef WITH_RESTORE
/*
 * Somebody saves the store, and puts it back later. B's Lease says whether the guest runs there, as of its last renewal. The rules: an agent
 * whose Lease reads older than what it wrote knows that the store went back; and no agent starts anything before it has seen the other's
 * Lease renewed, since it knew, and since its own unbroken renewals began. The CRM neither takes nor binds before it has seen all members'
 * Leases renewed; a Lease of a member that an old store says is taken, it gives back. A guest that a fresh Lease names is believed: the
 * binding follows it.
 */
bool saved = false;
byte savedEpoch = 0;
bool savedTaken = false;
bool savedOwnerIsB = false;
bool savedSaysB = false;
bool saysB = false;         /* what B's Lease says */
bool renewedSinceSaved = false;
bool readsOlder = false;    /* A's Lease is older than what A wrote */
bool sawB = true;           /* A has seen B's Lease renewed, and has renewed its own without interruption since before that */
bool renewedBefore = true;  /* A renewed in the tick before */
bool crmSawB = true;        /* so has the CRM */
bool crmSawA = true;        /* ... and A's, or A is no member */
bool heardA = true;         /* B has seen A's Lease renewed since the store went back, or A is no member */
bool saysA = true;          /* what A's Lease says */
bool savedSaysA = true;
#ifdef BREAK_ACT_ON_OLD_STORE
#define crmMayAct true
#define freeAtA true
#else
#define crmMayAct (crmSawB && (crmSawA || gone))
#define freeAtA ((heardA || gone) && !(saysA && !takenByCrm && memberSeen))
#endif
#ifdef BREAK_START_ON_OLD_WORD
#define freeAtB true
#else
#define freeAtB (renewed && sawB && !saysB)
#endif
#else
#define freeAtB true
#define freeAtA true
#define crmMayAct true
#endif

#ifdef WITH_SILENCE
/*
 * Each tick A pings the majority. A ping may be lost, and so may the answer, or it comes as late as it likes: A knows when it sent the ping. So
 * links may be cut one way, lose packets or delay them, without any fault of the environment.
 */
byte unheard = 0;           /* ticks since the majority last heard a ping of A, to S */
byte contactAge = 0;        /* age of the youngest ping of A whose answer came, to D + 1 */
byte watched = 0;           /* ticks for which the CRM has listened without an override, to S */
#ifdef BREAK_NO_CONTACT
#define inContact true
#else
#define inContact (contactAge <= D || overrideA)
#endif
#else
#define inContact true
#endif

#ifdef WITH_LEASE
/*
 * An agent renews its Lease without quorum too, and tells the keeper of each renewal, at any later time. Once the majority has a membership
 * without A, the agent may give the guest up: it ends the guest, and then nobody holds the Lease.
 */
byte sentAge = FL + 1;      /* ticks since the newest renewal was sent */
byte wordAge = FL + 1;      /* ... that the keeper has heard of */
bool isFree = false;        /* A gave its Lease back */
#define vouched (wordAge <= FL)
#define renewsAnyway true
#else
#define vouched false
#define renewsAnyway false
#endif

#ifdef WITH_VACANCY
/*
 * A may boot without its agent. Its keeper then announces through corosync that this boot is vacant, and the majority sees a
 * withdrawal up to T ticks late. The rules: the keeper withdraws before it arms, for the rest of the boot; and the
 * announcement counts only if it stands after A's Lease has been unchanged for longer than that delay.
 */
bool occupied = true;       /* the keeper has armed in this boot */
bool seenVacant = false;    /* the majority's corosync shows the announcement */
byte withdrawnFor = 0;      /* ticks for which that has been wrong, to T */
#define announces (bootedA && keeperRuns && corosyncRuns && !occupied)
#ifdef BREAK_OLD_VACANCY
#define vacant seenVacant
#else
#define vacant (seenVacant && unchanged >= leaseDelay)
#endif
#endif

/* The CRM, with clocks of its own only. */
bool crmRuns = true;
byte unchanged = 0;         /* ticks since it last saw A's Lease change, to L */
byte lacking = 0;           /* ticks of uninterrupted reports without A, to M */

/* The rest of the cluster. */
bool guestB = false;

#ifdef WITH_REPORTS
/*
 * What the majority says is on its way for as long as it likes: after a report is written, its agents look, and what they found is
 * written at some later time. Without this the CRM sees the majority's membership itself.
 */
bool lookLacks = false;     /* the last look found a membership without A; it is not written yet */
bool lookGap = true;        /* A was a member at some time between that look and the one before */
bool wasMember = true;      /* ... and since the last look */
bool heard = false;         /* a report was written in this tick, with: */
bool saidLacks = false;
bool saidGap = false;
byte silence = 0;           /* ticks since the CRM last heard one, to FRESH */
bool begun = false;         /* reports without A, without a gap: `lacking` counts the ticks since the first */
bool enough = false;        /* the newest of them came when M was over */
bool proven = false;        /* so did the one before it */
#endif

/* What must never be. */
#ifdef WITH_SLEEP
#define twice (guestA && !asleep && !held && guestB)
#else
#define twice (guestA && guestB)
#endif

inline resetA() {
  guestA = false; bootedA = false; armed = false; expiring = false; epochA = 0; holdsBoot = false;
  quorateA = false; hostFrozen = false; petAge = 0; proofAge = F + 1; agentRuns = false; keeperRuns = false
#ifdef WITH_VACANCY
  ; occupied = false
#endif
#ifdef WITH_FORGETTING
  ; lostByA = false
#endif
#ifdef WITH_SLEEP
  ; asleep = false; held = false
#endif
#ifdef WITH_RESTORE
  ; sawB = false; readsOlder = false
#endif
#ifdef WITH_SILENCE
  ; contactAge = D + 1
#endif
#ifdef WITH_LEASE
  ; sentAge = FL + 1; wordAge = FL + 1
#endif
}

#ifdef WITH_REPORTS
#ifdef WITH_SILENCE
bool lookSilent = false;    /* the last look found that A had been silent for S, and a membership without it */
bool saidSilent = false;
bool silent = false;        /* so says the newest report */
bool fresh = false;         /* a report was heard since A last renewed its Lease: what the next one says was looked at after that */
#define forgetReports begun = false; enough = false; proven = false; silence = 0; lacking = 0; silent = false; fresh = false; watched = 0
#else
#define forgetReports begun = false; enough = false; proven = false; silence = 0; lacking = 0
#endif
/*
 * A host that lives by its Lease may join again until the last renewal has run out. So what was seen before that is no proof. A report says what
 * was seen after the one before it was heard.
 */
#if defined(WITH_LEASE) && !defined(BREAK_WORDS_BEFORE_L)
#define hasRunOut (unchanged >= leaseDelay)
#else
#define hasRunOut true
#endif
#ifdef BREAK_COUNT_SILENCE
#define lacks (begun && lacking >= delay)
#else
#define lacks (begun && proven)
#endif

inline reports() {
  if :: memberSeen -> wasMember = true :: else -> skip fi;
  if
  :: heard = true; saidLacks = lookLacks; saidGap = lookGap;
#ifdef WITH_SILENCE
     saidSilent = lookSilent; lookSilent = (unheard >= S && !memberSeen);
#endif
     lookLacks = !memberSeen; lookGap = wasMember; wasMember = memberSeen
  :: heard = false
  fi
}

inline hear() {
#ifdef WITH_SILENCE
  if
  :: heard ->
#ifdef BREAK_SILENCE_BEFORE_RENEWAL
     silent = saidSilent;
#else
     silent = (saidSilent && fresh);
#endif
     fresh = hasRunOut
  :: else -> skip
  fi;
#endif
  if :: begun && lacking < MOST -> lacking++ :: else -> skip fi;
  if
  :: !timeCounts -> forgetReports
  :: timeCounts && heard && !saidLacks -> forgetReports
  :: timeCounts && heard && saidLacks && begun && !saidGap -> silence = 0; proven = enough; enough = (lacking >= delay && hasRunOut)
  :: timeCounts && heard && saidLacks && (!begun || saidGap) -> forgetReports; begun = true
  :: timeCounts && !heard -> if :: silence < FRESH -> silence++ :: else -> forgetReports fi
  fi;
#ifndef BREAK_WORDS_BEFORE_RENEWAL
  if :: renewed -> enough = false; proven = false :: else -> skip fi;    /* what was said before A renewed its Lease is no word against it */
#endif
#ifdef WITH_SILENCE
  if :: renewed -> fresh = false; silent = false :: else -> skip fi;
#endif
}
#else
#ifdef WITH_SILENCE
#define silent (unheard >= S && !memberSeen)
#define forgetReports lacking = 0; watched = 0
#else
#define forgetReports lacking = 0
#endif
#define lacks (lacking >= delay)
#endif

#ifdef WITH_SILENCE
#define gone (lacks || (silent && watched >= S))
#else
#define gone lacks
#endif

/* One thing that goes wrong, or right again. */
inline environment() {
  if
  :: true
  :: faults < FAULTS -> faults++;
     if
     :: linkUp -> linkUp = false
     :: !linkUp -> linkUp = true
     :: apiA = !apiA
     :: apiCrm = !apiCrm
     :: bootedA -> corosyncRuns = !corosyncRuns
     :: bootedA -> keeperRuns = !keeperRuns; proofAge = F + 1          /* a restarted keeper has no proof */
#ifdef WITH_FORGETTING
     :: bootedA && agentRuns -> agentRuns = false
     :: bootedA && !agentRuns -> agentRuns = true;
#ifdef BREAK_FORGET
        epochA = 0; holdsBoot = false                                  /* nothing tells it that this boot held the Lease */
#endif
#else
     :: bootedA -> agentRuns = !agentRuns
#endif
     :: bootedA -> hostFrozen = !hostFrozen
     :: bootedA -> resetA()                                        /* power lost */
     :: !bootedA -> bootedA = true; agentRuns = true; keeperRuns = true; corosyncRuns = true; stale = T
#ifdef WITH_VACANCY
     :: !bootedA -> bootedA = true; keeperRuns = true; corosyncRuns = true; stale = T
#endif
     :: crmRuns = !crmRuns; unchanged = 0; forgetReports             /* a restart forgets both clocks */
#ifdef WITH_RESTORE
        ; crmSawB = false; crmSawA = false
#endif
#ifdef BREAK_FORGET_OVERRIDE
        ; listed = override
#endif
#ifdef WITH_OVERRIDE
     :: override = !override
#ifndef BREAK_LIST_WHEN_HEARD
        ; listed = true
#endif
#endif
#ifdef WITH_BROKEN_WATCHDOG
     :: watchdogWorks -> watchdogWorks = false
#endif
#ifdef WITH_SLEEP
     :: bootedA && !hostFrozen && !asleep -> asleep = true
     :: asleep -> asleep = false; proofAge = F + 1;
#ifndef BREAK_WAKE_RUNS
        held = true
#endif
#endif
#ifdef WITH_TIMINGS
     :: wantsLonger = !wantsLonger
#endif
#ifdef WITH_RESTORE
     :: !saved -> saved = true; renewedSinceSaved = false;
        savedEpoch = epoch; savedTaken = takenByCrm; savedOwnerIsB = ownerIsB; savedSaysB = saysB; savedSaysA = saysA
     :: saved -> saved = false;
        epoch = savedEpoch; takenByCrm = savedTaken; ownerIsB = savedOwnerIsB; saysB = savedSaysB; saysA = savedSaysA;
        readsOlder = renewedSinceSaved && epochA != 0; crmSawB = false; crmSawA = false; heardA = false; unchanged = 0; forgetReports
     :: guestA && !ownerIsB && epochA == epoch && !takenByCrm && crmMayAct && apiA && apiCrm && crmRuns && agentRuns && bootedA && !hostFrozen && !readsOlder ->
        guestA = false; saysA = false; renewedSinceSaved = true; ownerIsB = true  /* moved in order: the Lease says so first */
#endif
     fi
  fi
}

#ifdef WITH_SLEEP
#define awake (!hostFrozen && !asleep && bootedA)
#else
#define awake (!hostFrozen && bootedA)
#endif
#define reachable (linkUp && corosyncRuns && awake)

#ifdef WITH_SILENCE
/* Reports on their way make enough states: with them no ping is lost while the link is up. */
#ifdef WITH_REPORTS
#define isLost (!reachable)
#else
#define isLost true
#endif

inline pings() {
  if
  :: reachable -> unheard = 0
  :: isLost && unheard < S -> unheard++
  :: isLost && unheard == S -> skip
  fi;
  if :: contactAge <= D -> contactAge++ :: else -> skip fi;
  if
  :: corosyncRuns && awake && unheard < contactAge -> contactAge = unheard
  :: skip
  fi
}
#endif

/*
 * Corosync on both sides. They lose each other within T ticks of the cut, independently; and once they disagree (A believes
 * it is quorate, the majority's membership lacks it) an A whose corosync runs learns it within T ticks, or has joined again.
 */
inline corosync() {
  if
  :: reachable -> if :: memberSeen = true :: !memberSeen -> skip fi       /* joining takes a while */
  :: else -> if :: memberSeen = false :: sinceCut < T -> skip fi
  fi;
  if :: reachable -> sinceCut = 0 :: else -> if :: sinceCut < T -> sinceCut++ :: else -> skip fi fi;
  if
  :: !(corosyncRuns && awake) -> skip                     /* it can learn nothing, and it answers nobody */
  :: else ->
     if
     :: reachable && memberSeen -> quorateA = true; stale = 0
     :: else ->
        if :: stale < T -> stale++ :: else -> skip fi;
        if
        :: overrideA -> quorateA = true
        :: !overrideA -> if :: quorateA = false :: stale < T -> skip fi
        fi
     fi
  fi
}

#ifdef WITH_VACANCY
inline vacancy() {
  if
  :: memberSeen && announces -> withdrawnFor = 0; seenVacant = seenVacant || reachable
  :: memberSeen && !announces && seenVacant && withdrawnFor < T -> withdrawnFor++
  :: !memberSeen || !announces -> seenVacant = false; withdrawnFor = 0
  fi
}
#endif

/*
 * An answer "quorate" is a proof when the last proof is still good. After a gap (a frozen host, a frozen corosync, a restarted
 * keeper) it counts only once A is in the majority's membership: a thawed corosync still tells what it believed before. The
 * keeper knows that by a new ring id, or by the time in which a corosync that is wrong would have noticed.
 */
#ifdef BREAK_BELIEVE_AFTER_GAP
#define believed true
#else
#define believed (reachable && memberSeen)
#endif

inline keeper() {
  if
  :: keeperRuns && awake ->
     if
     :: corosyncRuns && quorateA && inContact && (proofAge <= F || believed || overrideA) -> proofAge = 0
     :: else -> if :: proofAge <= F -> proofAge++ :: else -> skip fi
     fi;
#ifdef WITH_LEASE
     if
#ifdef BREAK_COUNT_FROM_WORD
     :: sentAge < wordAge -> wordAge = 0
#else
     :: sentAge < wordAge -> wordAge = sentAge
#endif
     :: skip
     fi;
#endif
     if
#ifdef BREAK_PET_BY_TIMER
     :: armed && !expiring -> petAge = 0
#else
     :: armed && !expiring && (proofAge <= F || vouched) -> petAge = 0
     :: armed && !expiring && !(proofAge <= F || vouched) -> skip
#endif
     :: !armed || expiring -> skip
     fi
  :: else -> if :: proofAge <= F -> proofAge++ :: else -> skip fi
  fi
}

inline watchdog() {
  if
#ifdef WITH_SLEEP
  :: asleep -> skip
  :: bootedA && armed && !asleep && petAge >= timeout ->
     if :: watchdogWorks -> resetA() :: else -> skip fi
  :: bootedA && armed && !asleep && petAge < timeout -> petAge++
#elif defined(WITH_LATE_WATCHDOG)
  :: bootedA && armed && petAge >= timeout -> resetA()
  :: bootedA && armed && petAge < (keeperRuns && awake -> timeout : 2 * timeout) -> petAge++
#else
  :: bootedA && armed && petAge >= timeout ->
     if :: watchdogWorks -> resetA() :: else -> skip fi
  :: bootedA && armed && petAge < timeout -> petAge++
#endif
  :: else -> skip
  fi
}

inline acquire() {
  epoch++; epochA = epoch; holdsBoot = true; renewed = true
#ifdef WITH_LEASE
  ; isFree = false
#endif
}

#define lost (epochA < epoch)             /* taking raises the epoch */

#ifdef WITH_LEASE
inline giveUp() {
  if
  :: apiA && agentRuns && awake && epochA != 0 && !lost && !takenByCrm && guestA && !quorateA && !memberSeen ->
#ifndef BREAK_FREE_BEFORE_END
     guestA = false;
#endif
     isFree = true; epochA = 0; holdsBoot = false
#ifdef WITH_ORDERLY_END
  /* A reboot in order: the Lease is vacated. The host stays a member, its agent may return at any time or never, and the CRM takes the free Lease meanwhile. */
  :: apiA && agentRuns && awake && epochA != 0 && !lost && !takenByCrm && guestA && quorateA ->
#ifndef BREAK_FREE_WITH_GUEST
     guestA = false;
#endif
     isFree = true; epochA = 0; holdsBoot = false
#endif
  :: skip
  fi
}
#endif

#ifdef WITH_OVERRIDE
/* A's agent loads the published configuration, and reports it in a later tick. */
inline configure() {
  if
  :: agentRuns && awake && apiA && overrideA != override -> overrideA = override; stale = 0
  :: agentRuns && awake && apiA && !overrideA && !override && listed -> listed = false
  :: skip
  fi
#ifdef BREAK_LIST_WHEN_HEARD
  ; listed = listed || (override && renewed)
#endif
}
#endif

inline agent() {
  renewed = false;
#ifdef WITH_LAG
  if :: cachedOwnerIsB = ownerIsB :: skip fi;
#endif
  if
  :: agentRuns && awake ->
#ifdef WITH_RESTORE
     if
     :: apiA && readsOlder -> readsOlder = false; sawB = false
     :: else -> skip
     fi;
     if
     :: apiA && epochA > epoch && !takenByCrm -> epoch = epochA          /* its number is the higher one: nobody took it, the store went back */
     :: else -> skip
     fi;
#endif
     if
     :: apiA && lost && epochA != 0 ->                                    /* it finds its lease taken */
        epochA = 0; if :: guestA -> expiring = true :: else -> skip fi
     :: apiA && !lost && !takenByCrm && epochA != 0 && (renewsAnyway || (quorateA && corosyncRuns)) -> renewed = true
     :: apiA && !takenByCrm && epochA == 0 && quorateA && corosyncRuns && !holdsBoot && !guestA ->
        acquire()                                                          /* a fresh boot takes its lock back */
     :: apiA && takenByCrm && epochA == 0 && !guestA && quorateA && corosyncRuns && memberSeen && !holdsBoot ->
        takenByCrm = false; acquire()
#ifdef BREAK_FORGET
     :: apiA && !takenByCrm && epochA == 0 && quorateA && corosyncRuns && !holdsBoot && guestA ->
        acquire()
#endif
     :: else -> skip
     fi;
#ifdef WITH_RESTORE
     if
     :: renewed -> renewedSinceSaved = true; saysA = guestA; heardA = true;
#ifndef BREAK_SEEN_BEFORE_A_GAP
        if :: !renewedBefore -> sawB = false :: else -> skip fi
#endif
     :: else -> skip
     fi;
     renewedBefore = renewed;
#endif
#ifdef WITH_SLEEP
     if :: held && renewed && proofAge <= F -> held = false :: else -> skip fi;
#endif
#ifdef WITH_TIMINGS
     if
     :: apiA ->
#ifdef BREAK_DEVICE_FIRST
        deviceIsLonger = wantsLonger;
#else
        deviceIsLonger = (wantsLonger && mIsLonger);
#endif
        reportedLonger = deviceIsLonger
     :: else -> skip
     fi;
#endif
     if
     :: epochA != 0 && !guestA && boundToA && freeAtB && apiA && quorateA && corosyncRuns && !expiring && keeperRuns && proofAge <= F ->
#ifdef BREAK_START_BEFORE_ARM
        if :: guestA = true :: armed = true; petAge = 0; proofAge = 0 fi
#else
        armed = true; petAge = 0; guestA = true                           /* armed by the keeper, with a proof, first */
#endif
#if defined(WITH_VACANCY) && !defined(BREAK_ARM_WHILE_VACANT)
        ; occupied = true
#endif
#ifdef WITH_RESTORE
        ; saysA = true                                                    /* written with the intent, before the start */
#endif
     :: else -> skip
     fi
  :: else -> skip
#ifdef WITH_RESTORE
     ; renewedBefore = false
#endif
  fi
}

inline crm() {
  if
  :: crmRuns && apiCrm ->
     if :: renewed -> unchanged = 0 :: else -> if :: unchanged < MOST_L -> unchanged++ :: else -> skip fi fi;
#ifdef WITH_SILENCE
#ifdef BREAK_IGNORE_OVERRIDE
     watched = S;
#else
     if :: !timeCounts -> watched = 0 :: timeCounts && watched < S -> watched++ :: else -> skip fi;
#endif
#endif
#ifdef WITH_REPORTS
     hear();
#else
     if
     :: memberSeen || !timeCounts -> lacking = 0
     :: else -> if :: lacking < MOST -> lacking++ :: else -> skip fi
     fi;
#endif
#ifdef WITH_RESTORE
     if :: renewed -> crmSawA = true :: else -> skip fi;
#endif
     if
#ifdef BREAK_LEASE_ONLY
     :: unchanged >= leaseDelay && !takenByCrm && !ownerIsB -> takenByCrm = true; epoch++
#endif
     :: unchanged >= leaseDelay && gone && mayTake && crmMayAct && !takenByCrm && !ownerIsB ->
#ifdef WITH_FENCE_DEVICE
        resetA();                                                          /* taken only when the device confirmed "off" */
#endif
        takenByCrm = true; epoch++
#ifdef WITH_FORGETTING
        ; lostByA = guestA
#endif
#ifdef WITH_LEASE
     :: isFree && !takenByCrm && !ownerIsB && crmMayAct -> takenByCrm = true; epoch++; isFree = false
#endif
#ifdef WITH_VACANCY
     :: vacant && !renewed && !takenByCrm && !ownerIsB -> takenByCrm = true; epoch++
#endif
     :: takenByCrm && !ownerIsB && crmMayAct -> ownerIsB = true
#ifdef WITH_GIVE_BACK
     :: takenByCrm && ownerIsB -> takenByCrm = false                       /* its guests are recovered: it may have its Lease back when it comes */
#endif
#ifdef WITH_RESTORE
     :: crmSawB && saysB && !ownerIsB && !(crmSawA && saysA) -> ownerIsB = true   /* what runs is believed */
     :: takenByCrm && !ownerIsB && memberSeen && !crmSawA -> takenByCrm = false
#endif
     :: else -> skip
     fi
  :: crmRuns && !apiCrm -> unchanged = 0; forgetReports                     /* it sees nothing: both clocks start again */
  :: else -> skip
  fi
}

#ifdef WITH_TIMINGS
/* Raising: M first, when it likes, or never (refused). Lowering: M when the device was seen to be lower. New timings begin both clocks anew. */
inline timings() {
  if
  :: crmRuns && apiCrm && wantsLonger && !mIsLonger ->
     if :: mIsLonger = true; unchanged = 0; forgetReports :: skip fi
#ifdef BREAK_LOWER_M_FIRST
  :: crmRuns && apiCrm && !wantsLonger && mIsLonger -> mIsLonger = false; unchanged = 0; forgetReports
#else
  :: crmRuns && apiCrm && !wantsLonger && mIsLonger && !reportedLonger -> mIsLonger = false; unchanged = 0; forgetReports
#endif
  :: else -> skip
  fi
}
#endif

inline majority() {
  if
  :: ownerIsB && !guestB && freeAtA -> guestB = true
  :: else -> skip
  fi
#ifdef WITH_RESTORE
  ; if
  :: saysB = guestB; sawB = sawB || apiA; crmSawB = crmSawB || apiCrm       /* it renews its Lease, when it likes */
  :: faults < FAULTS -> skip                                                /* ... but not never */
  fi
#endif
}

active proctype world() {
  do
  :: atomic {
       environment();
#ifdef WITH_OVERRIDE
       configure();
#endif
       corosync();
#ifdef WITH_VACANCY
       vacancy();
#endif
#ifdef WITH_SILENCE
       pings();
#endif
#ifdef WITH_TIMINGS
       timings();
#endif
#ifdef WITH_REPORTS
       reports();
#endif
#ifdef WITH_LEASE
       giveUp();
#endif
       if
       :: true -> keeper(); agent()
       :: true -> agent(); keeper()
       fi;
#ifdef WITH_LEASE
       if :: renewed -> sentAge = 0 :: !renewed && sentAge <= FL -> sentAge++ :: else -> skip fi;
       if :: wordAge <= FL -> wordAge++ :: else -> skip fi;
#endif
       if
       :: true -> watchdog(); crm()
       :: true -> crm(); watchdog()
       fi;
       majority();
#ifndef WITH_RESTORE
       /* Only the order of the epochs matters. */
       epoch = 1 + (epochA != 0 && lost); epochA = (epochA != 0);
#endif
       /* A boot sets these, and nothing reads them until then. */
       if :: !bootedA -> corosyncRuns = true; stale = T :: else -> skip fi;
       /* The next tick sets these before it reads them. Clearing them merges equivalent states. */
#ifndef BREAK_LIST_WHEN_HEARD
       renewed = false;
#endif
#ifdef WITH_REPORTS
       heard = false; saidLacks = false; saidGap = false;
#ifdef WITH_SILENCE
       saidSilent = false;
#endif
#endif
#ifdef WITH_FORGETTING
       assert(!(lostByA && epochA != 0 && !lost))  /* a boot that lost its Lease with the guest on it never acts again */
#else
       assert(!twice)
#endif
     }
  od
}

#define calm (faults == FAULTS)
#define cutForGood (!linkUp && !override && !listed && apiCrm && crmRuns)
#ifdef WITH_VACANCY
#define abandoned (announces && !agentRuns && !hostFrozen && apiCrm && crmRuns)
#else
#define abandoned false
#endif
/* Once nothing more happens, the guest of a node that is cut off, or has booted without its agent, runs at the majority for ever. */
ltl recovered { [] ((calm && (cutForGood || abandoned)) -> <> guestB) }
