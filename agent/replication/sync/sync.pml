/*
 * Synchronous replication from S to T (docs/internals/sync-protocol.md). The fence is taken as given (fencing.pml): a guest is rebound only
 * when it has no process. At any step a host may lose power, an agent or the export may die, the link may break, a write to the API server may
 * stay unanswered and arrive late, the guest may end and start again, and etcd may be restored. An absent API server or leader is a step that
 * is not taken. The CRM may decide on any outdated view, so it asks for a start without loss whenever it likes.
 *
 * Checked: while the record and the target both say "in sync", the clone has every completed write. A start that claims no loss has them all.
 * No guest starts from a clone that was never complete. Unless etcd was restored, a clone on record has every flushed write, also after a
 * power loss.
 *
 * Differences from the code: a restore ends T's confirmation at once. The code ends it when the restore is detected, or after 30 s without a
 * read; that one of these happens is the protocol's assumption. The waits for a majority and for a run only delay a step that is free here.
 * The code may record InSync just after the process has ended, which is a late write here.
 */
#ifndef FAULTS
#define FAULTS 2
#endif
#ifndef SESSIONS
#define SESSIONS 2
#endif

mtype = { none, joining, insync, out, alone, copying, coupled };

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
bool agentS = true, mayLeave = false;
bool isJoining = false;                  /* InSync was never sent for this session */
bool connected = false;

/* T */
byte clone = 0;
bool whole = false;                      /* it is a disk of one moment */
bool hasAll = false;                     /* it has every completed write */
bool hasFlushed = false;                 /* its medium has every write that the guest has flushed */
bool witness = false;                    /* T has read the record without a gap, in one boot, and knows of no restore */
bool agentT = true;
byte faults = 0;

#ifdef IGNORES_RUN
#define inForce (recId == clone && clone != 0)
#else
#define inForce (recId == clone && clone != 0 && sameRun)
#endif
#define onRecord (rec == insync && inForce)
#define writes (agentS && !boundT && sent == none)
#define mayFail (faults < FAULTS)

inline changed() {
#ifndef NO_COMPARE
  sent = none; sentId = 0;
#endif
  skip
}

inline drop() { clone = 0; whole = false; hasAll = false; hasFlushed = false; witness = false; connected = false }

active proctype world() {
end:
  do
  :: d_step { onRecord -> assert(whole && (hasAll || !witness) && (hasFlushed || restored)) }

  /* The guest writes, or flushes. Coupled without a connection, it waits. */
  :: d_step { path == alone || path == copying -> hasAll = false; hasFlushed = false }
#ifdef SKIPS_FLUSH
  :: d_step { path == coupled && connected -> hasFlushed = false }
#else
  :: d_step { path == coupled && connected -> hasFlushed = hasAll }
#endif

  /* Joining. */
  :: d_step { agentS && !boundT && path == alone && id < SESSIONS ->
       id++; rec = joining; recId = id; sameRun = true; mayLeave = false; changed() }
  :: d_step { agentS && agentT && path == alone && rec == joining && recId == id && clone != id ->
       drop(); clone = id; witness = true; connected = true; path = copying; isJoining = true }
  :: d_step { agentS && path == copying && connected -> path = coupled; whole = true; hasAll = true; hasFlushed = true }
#ifdef RECORDS_EARLY
  :: d_step { writes && path == copying && rec == joining -> sent = insync; sentId = id }
#endif
  :: d_step { writes && path == coupled && rec == joining && recId == id && !mayLeave -> sent = insync; sentId = id; isJoining = false }
  :: d_step { sent != none -> rec = sent; recId = sentId; sent = none; sentId = 0 }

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
  :: d_step { agentS && mayLeave && (path == copying || path == coupled) -> path = alone; connected = false; isJoining = false }
  /* A join that fails needs no record, even if it has coupled the disks. */
  :: d_step { agentS && isJoining -> path = alone; connected = false; isJoining = false }

  /* A start on S counts a new run, with any release of the agent. */
  :: d_step { agentS && !boundT && path == none -> sameRun = false; changed(); path = alone }

  /* T reads the record. Ordinary runs change its copy, and never the clone. */
  :: d_step { agentT && clone != 0 && (rec == out || !inForce) -> drop() }
#ifdef RECEIVES_INTO_CLONE
  :: d_step { agentT && clone != 0 -> hasAll = false }
#endif
#ifdef RECONNECTS
  :: d_step { path == coupled && !connected && clone == id -> connected = true; witness = true }
#endif

  /* A failover. T decides on a fresh read, and the model ends with its start. */
  :: d_step { path == none && !boundT -> boundT = true; changed() }
  :: d_step { boundT && agentT && onRecord -> assert(whole && (hasAll || !witness)) }; break
#ifdef TRUSTS_COMMAND
  :: d_step { boundT && agentT && witness -> assert(hasAll) }; break
#endif
  :: d_step { boundT -> boundT = false; changed() }

  /* Faults and repairs. */
  :: d_step { mayFail && connected -> faults++; connected = false }
  :: d_step { mayFail && path != none -> faults++; path = none; connected = false; isJoining = false }
  :: d_step { mayFail && agentS -> faults++; agentS = false; mayLeave = false }
  :: d_step { mayFail -> faults++; agentS = false; mayLeave = false; path = none; connected = false; isJoining = false }
  :: d_step { mayFail && agentT -> faults++; agentT = false }
  :: d_step { mayFail && witness -> faults++; witness = false }
  :: d_step { mayFail -> faults++; agentT = false; connected = false; hasAll = false;
#ifndef TRUSTS_REBOOTED
       witness = false
#endif
     }
  :: d_step { mayFail && sent != none -> faults++; sent = none; sentId = 0 }
  :: d_step { !agentS -> agentS = true }
  :: d_step { !agentT -> agentT = true }

  /* Nobody need notice a restore. But then it interrupts T's reads for longer than T tolerates. */
  :: d_step { oldRec == none && !boundT -> oldRec = rec; oldId = recId; oldSameRun = sameRun }
  :: d_step { mayFail && oldRec != none -> faults++; restored = true; rec = oldRec; recId = oldId; sameRun = oldSameRun; boundT = false;
       changed();
#ifndef TRUSTS_AFTER_GAP
       witness = false
#endif
     }
  od
}
