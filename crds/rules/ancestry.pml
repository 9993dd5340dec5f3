/*
 * The comparison of ancestry.ts, held against the writes that the disks really have. Two hosts run one guest in turn: fencing is taken as given.
 * A guest may start from any data, and an etcd restore may set the run number back at any time. A disk may become a copy of itself.
 * A stamp keeps two branches.
 *
 * Each of these changes one rule, and must fail:
 *   BY_NUMBERS       the higher run number contains the lower one
 *   ONE_BRANCH       a start from a copy continues that copy's branch
 *   WHOLE_RUN        a branch point claims the whole run, although the guest started from a snapshot within it
 *   UNKNOWN_IS_OLD   data whose list does not meet the other's are its ancestor if their run is lower
 *   HIGHER_RUN_WINS  of two diverged heads, the one with the higher run is used without asking
 */
#define HOSTS 2
#define STARTS 4
#define WRITES 6
#define NOBODY HOSTS
/* A position is run * 4 + sequence. The sequence FINAL stands for all of the run. */
#define FINAL 3
#define RUN(position) ((position) / 4)

typedef Disk {
  byte writes;         /* the truth: one bit for each write, in the order of time */
  byte branch, end;
  byte parent, point;  /* the branch before, and its last position that these data include */
  bool isOwn
};
Disk disk[HOSTS];
byte runsOn = NOBODY, number, sequence, starts, written;

inline write(h) { disk[h].writes = disk[h].writes | (1 << written); written++ }

inline start(h) {
  starts++;
  number = (RUN(disk[h].end) > number -> RUN(disk[h].end) : number) + 1;
  if
#ifdef ONE_BRANCH
  :: disk[h].branch == 0 ->
#else
  :: !disk[h].isOwn ->
#endif
     disk[h].parent = disk[h].branch; disk[h].point = disk[h].end; disk[h].branch = starts;
#ifdef WHOLE_RUN
     disk[h].point = disk[h].point | FINAL
#endif
  :: else
  fi;
  disk[h].end = number * 4 + FINAL; disk[h].isOwn = true; runsOn = h; sequence = 0;
  write(h)
}

/* A stopped guest's disk and a copy are sent as they are. */
inline send(from, to) {
  disk[to].writes = disk[from].writes; disk[to].branch = disk[from].branch; disk[to].end = disk[from].end;
  disk[to].parent = disk[from].parent; disk[to].point = disk[from].point; disk[to].isOwn = false;
  if
  :: runsOn == from -> sequence++; disk[to].end = disk[to].end - FINAL + sequence
  :: else
  fi
}

#define SAME_BRANCH(a, b) (disk[a].branch == disk[b].branch)
#define ON_PARENT(a, b) (disk[a].branch == disk[b].parent)
#define MEET(a, b) (SAME_BRANCH(a, b) || ON_PARENT(a, b) || ON_PARENT(b, a) || disk[a].parent == disk[b].parent)
#define LOWER_RUN(a, b) (RUN(disk[a].end) < RUN(disk[b].end))
#define PROVEN(a, b) (SAME_BRANCH(a, b) && disk[a].end <= disk[b].end || ON_PARENT(a, b) && disk[a].end <= disk[b].point)

#if defined(BY_NUMBERS)
#define CONTAINED(a, b) (disk[a].end <= disk[b].end)
#elif defined(UNKNOWN_IS_OLD)
#define CONTAINED(a, b) (PROVEN(a, b) || !MEET(a, b) && LOWER_RUN(a, b))
#else
#define CONTAINED(a, b) PROVEN(a, b)
#endif

#ifdef HIGHER_RUN_WINS
#define GIVEN_UP(a, b) LOWER_RUN(a, b)
#else
#define GIVEN_UP(a, b) (ON_PARENT(a, b) && RUN(disk[a].end) == RUN(disk[b].point))
#endif

/* Destroying a loses no write that b lacks. Using b instead of a never goes back in time. */
inline check(a, b) {
  assert(disk[a].branch == 0 || !CONTAINED(a, b) || (disk[a].writes & ~disk[b].writes) == 0);
  assert(disk[a].branch == 0 || !GIVEN_UP(a, b) || disk[a].writes < disk[b].writes)
}

#define MAY_START(h) (runsOn == NOBODY && starts < STARTS && written < WRITES && disk[h].branch != 0)
#define MAY_SEND(from, to) (disk[from].branch != 0 && runsOn != to && (runsOn != from || sequence < FINAL - 1))

active proctype world() {
  atomic { start(0) }
end:
  do
  :: d_step { MAY_START(0) -> start(0) }
  :: d_step { MAY_START(1) -> start(1) }
  :: d_step { runsOn != NOBODY && written < WRITES -> write(runsOn) }
  :: d_step { runsOn != NOBODY -> runsOn = NOBODY; sequence = 0 }
  :: d_step { runsOn == NOBODY && number > 0 -> number-- }
  :: d_step { MAY_SEND(0, 1) -> send(0, 1) }
  :: d_step { MAY_SEND(1, 0) -> send(1, 0) }
  :: d_step { runsOn != 0 -> disk[0].isOwn = false }
  :: d_step { runsOn != 1 -> disk[1].isOwn = false }
  :: d_step { check(0, 1); check(1, 0) }
  od
}
