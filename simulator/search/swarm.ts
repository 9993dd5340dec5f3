/**
 * Generates random scenarios. Each uses only a few features and kinds of fault (swarm testing), because a few kinds
 * that recur interact in more ways than many that occur once.
 */
import { Random } from "../random.ts";
import {
  AGENTS,
  COMMANDS,
  CONTROL_PLANE,
  FENCING,
  HOSTS,
  INTERRUPTIONS,
  NETWORK,
  OBJECTS,
  RESTORES,
  restoreWithin,
  SETTINGS,
} from "./cluster-motifs.ts";
import { COPIES, MIGRATIONS, PROTECTION, SESSIONS, STORAGE, STORAGE_MOVES } from "./disk-motifs.ts";
import { episodeOf } from "./episode.ts";
import { duration, endOf, type Step, shifted } from "./motif.ts";
import { overlapping } from "./overlapping.ts";
import { BACKED_UP, FIRST_FAULT, type Plan, withHistory } from "./plan.ts";
import { FEATURES, type Features, randomSetup } from "./setup.ts";
import { PROMOTIONS, SITE_FAULTS, SITE_RESTORES } from "./site-motifs.ts";

const SITE_OVERLAPS = [overlapping(true)];

/** The kinds of faults, by the feature that they require. */
const FAULTS = {
  any: [CONTROL_PLANE, AGENTS, NETWORK, HOSTS, FENCING, COMMANDS, OBJECTS, SETTINGS, RESTORES],
  disks: [COPIES, STORAGE, MIGRATIONS, STORAGE_MOVES, PROTECTION],
  sync: [SESSIONS],
  sites: [PROMOTIONS, SITE_FAULTS, SITE_OVERLAPS, SITE_RESTORES],
};

/** For each kind of random scenario: the features that are not randomized, and the faults that it may begin with. */
const FOCUS = {
  cluster: { fixed: { disks: false, sync: false }, openings: [...FAULTS.any, RESTORES, RESTORES] },
  disks: { fixed: {}, openings: [COPIES, COPIES, COPIES, RESTORES, RESTORES, RESTORES, ...FAULTS.disks] },
  sites: { fixed: { sites: true }, openings: [PROMOTIONS, SITE_OVERLAPS, SITE_RESTORES] },
  sync: { fixed: { sync: true }, openings: FAULTS.sync },
};
export type Kind = keyof typeof FOCUS;
export const KINDS = Object.keys(FOCUS) as Kind[];

/** The features with which neither a backup of etcd nor a guest's local copies show that the guest is mirrored. */
const UNRECORDED_MIRRORS = { lateMirrors: true, dailyJobs: true };

/** The share of scenarios that also do all skipped work, which makes them slower. */
const CHECKS_SKIPPED = 0.15;
/** The share of scenarios with one of `INTERRUPTIONS`, at any moment. */
const INTERRUPTED = 0.1;
/** The share of scenarios in which an etcd restore undoes any part of the history. */
const UNDONE = 0.15;
/** The share of scenarios whose only backup of etcd is an early one. */
const BACKED_UP_EARLY = 0.1;

/** Generates a random scenario. The same arguments always give the same one. */
export function randomPlan(kind: Kind, seed: number, index: number): Plan {
  const random = new Random(seed, index, KINDS.indexOf(kind));
  const { fixed, openings } = FOCUS[kind];
  const features = Object.entries(FEATURES).map(([name, share]) => [name, random.chance(share)]);
  const opening = random.pick(openings);
  const favoured = opening === SITE_RESTORES && random.chance(0.6) && UNRECORDED_MIRRORS;
  const has: Features = { ...Object.fromEntries(features), ...favoured, ...fixed };
  const setup = randomSetup(random, has);
  const all = Object.entries(FAULTS).flatMap(([needs, kinds]) => (has[needs as keyof Features] === false ? [] : kinds));
  const swarm = [opening, ...Array.from({ length: random.int(1, 3) }, () => random.pick(all))];
  const isCrowded = random.chance(has.disks ? 0.15 : 0.6);
  const episodes = isCrowded ? random.int(5, has.disks ? 10 : 40) : random.int(2, 4);
  const steps: Step[] = [];
  let at = FIRST_FAULT + duration(random, 20);
  if (favoured) steps.push(...jobsCutOff(setup, at));
  for (let episode = 0; episode < episodes; episode += 1) {
    const motifs = episode === 0 ? opening : random.pick(random.chance(0.15) ? [COMMANDS] : swarm);
    const atStandby = has.sites && FAULTS.any.includes(motifs) && random.chance(0.3);
    const own = episodeOf(random.pick(motifs), { random, setup, episode, atStandby });
    steps.push(...shifted(own, at));
    // If the scenario opens with an etcd restore, usually let it finish before the next fault can interrupt it.
    const isAlone = episode === 0 && (motifs === RESTORES || motifs === SITE_RESTORES) && random.chance(0.8);
    if (isAlone) at += endOf(own) + 20;
    else if (isCrowded) at += duration(random, random.chance(0.08) ? 45 : 3);
    else at += random.chance(0.5) ? endOf(own) + random.between(0, 25) : random.between(0, endOf(own) + 3);
  }
  // Sometimes end the scenario with 80 s without faults, long enough to detect a DiskInventory that stays wrong.
  if (has.disks && random.chance(0.1)) steps.push([endOf(steps) + 80, { op: "delay" }]);
  const cluster = { ...setup.cluster, ...(random.chance(CHECKS_SKIPPED) && { checks_skipped: true }) };
  if (random.chance(INTERRUPTED)) {
    const own = episodeOf(random.pick(INTERRUPTIONS), { random, setup, episode: episodes, atStandby: false });
    steps.push(...shifted(own, random.between(FIRST_FAULT, at)));
  }
  if (random.chance(UNDONE)) {
    const own = episodeOf(restoreWithin(endOf(steps)), { random, setup, episode: episodes + 1, atStandby: false });
    steps.push(...own);
  }
  const plan = withHistory({ ...setup, cluster }, steps);
  return random.chance(BACKED_UP_EARLY) ? withEarlyBackup(plan, random.int(5, 60) / 10) : plan;
}

/** Leaves only the first backup of etcd, and takes it while the guests are being created and first started. */
function withEarlyBackup(plan: Plan, at: number): Plan {
  const history = plan.history.flatMap((step) =>
    step.op.op !== "store.backup" ? step : step.at === BACKED_UP ? { ...step, at } : [],
  );
  return { ...plan, history: history.sort((a, b) => a.at - b.at) };
}

/** Keeps a late mirror's snapshots from the first guest's copies, to which its jobs would send them at once. */
function jobsCutOff({ nodes, services }: Omit<Plan, "history">, until: number): Step[] {
  const others = nodes.filter((node) => node.startsWith("a") && node !== Object.values(services)[0]?.node);
  return others.flatMap((node): Step[] => [
    [BACKED_UP, { op: "transfer.link", node, up: false }],
    [until, { op: "transfer.link", node }],
  ]);
}
