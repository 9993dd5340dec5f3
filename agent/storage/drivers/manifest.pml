/*
 * Which data a failover uses (manifest.ts). A guest on host A has volume 0, and volumes 1 and 2 come and go. Each run snapshots the volumes of the spec, and
 * sends them to host B in any order. It can end after any of them. B prunes after a complete run, except for snapshots that a retention keeps.
 * The spec can still change after A is lost. Sets of volumes are bit masks.
 *
 * A failover must start all volumes from one moment, must not undo a complete run, and must not wait if the last complete run has every volume.
 * A promotion takes the volumes from the run instead of the spec, and must get all of them.
 *
 * Each of these leaves out one rule, and must fail:
 *   COMMON        B uses the newest snapshot that all volumes of the spec have
 *   NO_MANIFEST   B takes a run for complete if any volume has its snapshot
 *   COUNT         a stamp has only the number of volumes, and a failover counts among those of the spec
 */
#define RUNS 3
#define SIZE(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))

byte spec = 1;
byte manifest[RUNS + 1];   /* by run, from 1 */
byte arrived[RUNS + 1];    /* the volumes that have the run's snapshot on B */
byte last, finished;        /* the last run that began, and the last that reached all its volumes */
bool sending, lost;

/* Sets `chosen` to B's newest complete run among the volumes `among`, or 0. */
inline choose(among) {
  chosen = RUNS;
  do
  :: chosen == 0 -> break
  :: else ->
     has = arrived[chosen] & among;
     if
#if defined(COMMON)
     :: has == among -> break
#elif defined(NO_MANIFEST)
     :: has != 0 -> break
#elif defined(COUNT)
     :: has == among || (has != 0 && SIZE(has) >= SIZE(manifest[chosen])) -> break
#else
     :: has != 0 && has == (manifest[chosen] & among) -> break
#endif
     :: else -> chosen--
     fi
  od
}

inline send(volume) {
  sending && (manifest[last] & ~arrived[last] & volume) ->
  arrived[last] = arrived[last] | volume;
  if
  :: arrived[last] == manifest[last] -> finished = last; sending = false
  :: else
  fi
}

active proctype world() {
  byte chosen, has;
end:
  do
  :: spec = spec ^ 2
  :: spec = spec ^ 4
  :: atomic { !lost && last < RUNS -> last++; manifest[last] = spec; sending = true }
  :: atomic { send(1) }
  :: atomic { send(2) }
  :: atomic { send(4) }
  :: atomic { !lost && finished > 1 -> arrived[1] = arrived[1] & ~manifest[finished] }
  :: atomic { !lost && finished > 2 -> arrived[2] = arrived[2] & ~manifest[finished] }
  :: atomic { lost = true; sending = false }
  :: atomic { lost ->
       choose(spec);
       if
       :: chosen > 0 && has == spec -> assert(chosen >= finished)
       :: else -> assert(finished == 0 || (spec & ~manifest[finished]) != 0 || (chosen > finished && (spec & ~manifest[chosen]) != 0))
       fi;
       break
     }
#ifndef COMMON
  :: atomic { lost -> choose(7); assert(chosen == finished && (chosen == 0 || has == manifest[chosen])); break }
#endif
  od
}
