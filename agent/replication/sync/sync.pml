/*
 * Synchronous replication from S to T (docs/internals/sync-protocol.md). The fence is taken as given (fencing.pml): a guest is rebound only
 * when it has no process. At any step a host may lose power, an agent or the export may die, the link may break, a write to the API server may
 * stay unanswered and arrive late, the guest may end and start again, and etcd may be restored. An absent API server or leader is a step that
 * is not taken. The CRM may decide on any outdated view, so it asks for a start without loss whenever it likes.
 *
 * Checked: while the record and the target both say "in sync", the clone has every completed write. A start that claims no loss has them all.
 * No guest starts from a clone that was never complete. Unless etcd was restored, a clone on record has every flushed write, also after a
 * power loss. T never drops its last holder of a write that was made in sync, and a start on T uses the newer of its clone and its snapshot.
 * With -DPAUSE: no write completes without the clone, and the guest resumes only on clones that T knows to be complete.
 *
 * Differences from the code: a restore ends T's confirmation at once. The code ends it when the restore is detected, or after 30 s without a
 * read; that one of these happens is the protocol's assumption. The waits for a majority and for a run only delay a step that is free here.
 * The code may record InSync just after the process has ended, which is a late write here.
 */
#ifndef SESSIONS
#define SESSIONS 2
#endif

mtype = { none, joining, insync, out, alone, copying, coupled, within, included };

/* The Guest in the API server, and in a backup. */
mtype rec = out, oldRec = none;
byte recId = 0, oldId = 0;
bool sameRun = true, oldSameRun = false; /* the record names the guest's last run */
bool boundT = false, restored = false;
/* A write that is under way. It is dropped when the Guest changes: a compare-and-swap. */
mtype sent = none;
byte sentId = 0;

/* S. `path` is QEMU's block graph, `none` without a process. */
mtype path = alone;
byte id = 0;
bool mayPrepare = false;
bool agentS = true, mayLeave = false;
bool isJoining = false;                  /* InSync was never sent for this session */
bool connected = false;

#ifndef PAUSE
#define PAUSE 0
#endif
/* Values of PAUSE that plant a defect. */
#define STARTS_RUNNING (PAUSE == 2)
#define LEAVES_RUNNING (PAUSE == 3)
#define RESUMES_EARLY (PAUSE == 4)
bool held = PAUSE > 0;                   /* QEMU is paused for the target; this outlasts the agent */

/* T */
byte clone = 0;
bool whole = false;                      /* it is a disk of one moment */
bool hasAll = false;                     /* it has every completed write */
bool hasFlushed = false;                 /* its medium has every write that the guest has flushed */
bool witness = false;                    /* T has read the record without a gap, in one boot, and knows of no restore */
bool knownWhole = false;                 /* T has stored that the clone is complete */
bool agentT = true;

/* What the stamps of S's disk and of T's newest snapshot say about the clone's session. */
mtype disk = none, snapshot = none;
/* The truth, which no agent reads. */
bool promised = false;                   /* the clone has a write, made in sync, that the snapshot lacks */
bool diskLacks = false;                  /* S's disk was replaced with older data */
bool diskAhead = false, behind = false;  /* the disk, or the snapshot, has writes from after the clone's session */

#ifdef IGNORES_RUN
#define inForce (recId == clone && clone != 0)
#else
#define inForce (recId == clone && clone != 0 && sameRun)
#endif
#define onRecord (rec == insync && inForce)
#define writes (agentS && !boundT && sent == none)

inline changed() {
#ifndef NO_COMPARE
  sent = none; sentId = 0;
#endif
  skip
}

#ifdef TRUSTS_ANY_SNAPSHOT
#define superseded (snapshot != within)
#else
#define superseded (snapshot == included)
#endif
#ifdef NEEDS_RECORD
#define newer (knownWhole && snapshot == within && onRecord)
#else
#define newer (knownWhole && snapshot == within)
#endif

/* The clone is deleted, or else it becomes a recovery point. */
inline retire() {
  assert(!promised || (knownWhole && !superseded));
  clone = 0; whole = false; hasAll = false; hasFlushed = false; witness = false; connected = false;
  disk = none; snapshot = none; knownWhole = false; promised = false; diskLacks = false; diskAhead = false; behind = false
}

inline closeSession() { disk = (disk == within -> included : disk) }

inline replicate() {
  snapshot = disk; behind = diskAhead;
  promised = promised && diskLacks
}

active proctype world() {
end:
  do
  :: d_step { onRecord -> assert(whole && (hasAll || !witness) && (hasFlushed || restored)) }

  /* The guest writes, or flushes. Coupled without a connection, it waits. */
  :: d_step { !held && (path == alone || path == copying) -> assert(!PAUSE);
       hasAll = false; hasFlushed = false; diskAhead = whole && disk == included }
  :: d_step { !held && path == coupled && connected -> assert(!PAUSE || knownWhole); promised = promised || onRecord || PAUSE }
#ifdef SKIPS_FLUSH
  :: d_step { path == coupled && connected -> hasFlushed = false }
#else
  :: d_step { path == coupled && connected -> hasFlushed = hasAll }
#endif

  /* Joining. */
  :: d_step { agentS && !boundT && path == alone && id < SESSIONS ->
       id++; mayPrepare = true; rec = joining; recId = id; sameRun = true; mayLeave = false; changed() }
  :: d_step { agentS && agentT && path == alone && rec == joining && recId == id && mayPrepare -> mayPrepare = false;
       closeSession(); replicate(); retire(); disk = within; snapshot = within; clone = id; witness = true; connected = true; path = copying; isJoining = true }
  :: d_step { agentS && path == copying && connected -> path = coupled; whole = true; hasAll = true; hasFlushed = true }
#ifdef RECORDS_EARLY
  :: d_step { writes && path == copying && rec == joining -> sent = insync; sentId = id }
#endif
#ifdef LEARNS_BY_READING
  :: d_step { agentT && onRecord -> knownWhole = true }
#define acknowledged true
#else
  :: d_step { agentS && agentT && path == coupled && clone == id -> knownWhole = true; isJoining = false }
#define acknowledged (knownWhole && clone == id)
#endif
  :: d_step { writes && path == coupled && acknowledged && rec == joining && recId == id && !mayLeave ->
       sent = insync; sentId = id; isJoining = false }
  :: d_step { sent != none -> rec = sent; recId = sentId; sent = none; sentId = 0 }
  :: d_step { agentS && held && path == coupled && ((rec == insync && recId == id && sameRun) || RESUMES_EARLY) -> held = false }

  /* Leaving, for any reason. The write is answered, or unanswered and found by a later read. */
  :: d_step { agentS && !boundT && rec != out -> rec = out; changed() }
  :: d_step { writes && rec != out -> sent = out; sentId = recId }
#if defined(RECORDS_AFTER_RESUME)
  :: d_step { agentS -> mayLeave = true }
#elif defined(TRUSTS_JOINING)
  :: d_step { agentS && rec != insync -> mayLeave = true }
#else
  :: d_step { agentS && (rec == out || recId != id || !sameRun) -> mayLeave = true }
#endif
  :: d_step { agentS && mayLeave && (path == copying || path == coupled) -> path = alone; connected = false; isJoining = false;
       held = held || (PAUSE && !LEAVES_RUNNING) }
  /* A join that fails needs no record, even if it has coupled the disks. */
  :: d_step { agentS && isJoining -> disk = none; path = alone; connected = false; isJoining = false }

#ifdef STAMPS_EARLY
  :: d_step { agentS -> closeSession() }
#else
  :: d_step { agentS && path == alone -> closeSession() }
#endif

  /* A start counts a new run. It uses S's disk, or older data, which stands for a failover to a third node or a restore. */
  :: d_step { agentS && !boundT && path == none -> sameRun = false; changed(); path = alone; held = PAUSE && !STARTS_RUNNING; closeSession() }
  :: d_step { agentS && !boundT && path == none -> sameRun = false; changed(); path = alone; held = PAUSE > 0;
       disk = none; diskLacks = clone != 0 }

  /* Ordinary runs change T's copy, and never the clone. T seals a clone whose session has ended, and keeps it while it is newer. */
  :: d_step { agentS && agentT && !boundT -> replicate() }
  :: d_step { agentT && clone != 0 && (rec == out || !inForce) -> connected = false; witness = false }
  :: d_step { agentT && clone != 0 && (rec == out || !inForce) && !newer -> retire() }
#ifdef RECEIVES_INTO_CLONE
  :: d_step { agentT && clone != 0 -> hasAll = false }
#endif
#ifdef RECONNECTS
  :: d_step { path == coupled && !connected && clone == id -> connected = true; witness = true }
#endif

  /* A failover. T decides on a fresh read, and the model ends with its start. */
  :: d_step { path == none && !boundT -> boundT = true; changed() }
  :: d_step { boundT && agentT && onRecord -> assert(whole && (hasAll || !witness)) }; break
  :: d_step { boundT && agentT && newer -> assert(whole && !behind) }; break
  :: d_step { boundT && agentT && !newer -> assert(!promised || diskLacks) }; break
#ifdef TRUSTS_COMMAND
  :: d_step { boundT && agentT && witness -> assert(hasAll) }; break
#endif
  :: d_step { boundT -> boundT = false; changed() }

  /* Faults and repairs. */
  :: d_step { connected -> connected = false }
  :: d_step { path != none -> path = none; connected = false; isJoining = false }
  :: d_step { agentS -> agentS = false; mayLeave = false }
  :: d_step { agentS = false; mayLeave = false; path = none; connected = false; isJoining = false }
  :: d_step { agentT -> agentT = false }
  :: d_step { witness -> witness = false }
  :: d_step { agentT = false; connected = false; hasAll = false;
#ifndef TRUSTS_REBOOTED
       witness = false
#endif
     }
  :: d_step { sent != none -> sent = none; sentId = 0 }
  :: d_step { !agentS -> agentS = true }
  :: d_step { !agentT -> agentT = true }

  /* Nobody need notice a restore. But then it interrupts T's reads for longer than T tolerates. */
  :: d_step { oldRec == none && !boundT -> oldRec = rec; oldId = recId; oldSameRun = sameRun }
  :: d_step { oldRec != none -> restored = true; rec = oldRec; recId = oldId; sameRun = oldSameRun; boundT = false;
       changed();
#ifndef TRUSTS_AFTER_GAP
       witness = false
#endif
     }
  od
}
