/** A generated scenario as plain data, so that it can be minimized, sent to a worker and saved as a file. */
import { type Op, parseScenario, type Scenario } from "../scenario.ts";
import { type Step, want } from "./motif.ts";

export interface Timed {
  /** When the fault or command is injected, in virtual seconds. */
  readonly at: number;
  readonly op: Op;
}

export interface Plan {
  readonly cluster: Readonly<Record<string, unknown>>;
  readonly nodes: readonly string[];
  /** There are two clusters. The first letter of a node's name is its site. */
  readonly hasSites?: true;
  /** Node -> the value of its `rack` label. */
  readonly racks: Readonly<Record<string, string>>;
  /** Additional ClusterNodes whose hosts never joined. */
  readonly neverJoined: readonly string[];
  readonly services: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly groups: Readonly<
    Record<string, { readonly nodes: Readonly<Record<string, number>>; readonly [field: string]: unknown }>
  >;
  readonly rules: readonly {
    readonly id: string;
    readonly services: readonly string[];
    readonly [field: string]: unknown;
  }[];
  readonly policy: Readonly<Record<string, unknown>>;
  /** The faults and commands to inject, sorted by time. */
  readonly history: readonly Timed[];
  /** If set, the simulation ends at this second, without repairing the faults. */
  readonly until?: number;
  readonly defect?: string;
}

/** The second at which the initial snapshots and backups are taken. By then, guests run and have their copies. */
export const BACKED_UP = 12;
export const FIRST_FAULT = 20;
/**
 * Seconds after the last fault at which all faults are repaired. This is repeated, because a pending watchdog reset or
 * a slow shutdown can take a host down after the first repair.
 */
const REPAIRS = [90, 130, 210];
/** Seconds after the last fault at which a user starts the guests that the last repair has promoted. */
const LAST_START = 230;
/**
 * Seconds after the last repair by which guests must run. It allows for boots, failing or hanging starts, and moves.
 */
const SETTLES = 150;

/** Builds a scenario from a cluster and timed faults, adding the initial starts, snapshots and backups they need. */
export function withHistory(setup: Omit<Plan, "history">, steps: readonly Step[]): Plan {
  const text = JSON.stringify(steps);
  const ifUsed = (use: RegExp, ...ops: Op[]) => (use.test(text) ? ops : []);
  const first = Object.entries(setup.services).flatMap(([service, guest]): Step[] => [
    [1, ...(guest.run_strategy === "Manual" ? [{ ...want("started"), service }] : [])],
    [BACKED_UP, ...ifUsed(/snapshot\.restore|guest\.clone/, { op: "snapshot.take", service })],
    [BACKED_UP, ...ifUsed(/backup\.restore|from_backup/, { op: "backup.take", service })],
  ]);
  for (const site of setup.hasSites ? [{ site: "a" }, { site: "b" }] : [{}])
    first.push([BACKED_UP, ...ifUsed(/store\.restore/, { op: "store.backup", ...site })]);
  const history = [...first, ...steps].flatMap(([at, ...ops]) =>
    ops.map((op) => ({ at: Math.round(at * 10) / 10, op })),
  );
  return { ...setup, history: history.sort((a, b) => a.at - b.at) };
}

export function scenarioFile(plan: Plan, name: string, description: string): Record<string, unknown> {
  const { until, history } = plan;
  const last = history.at(-1)?.at ?? FIRST_FAULT;
  const repairs = REPAIRS.map((after, i): Timed => ({ at: last + after, op: { op: "repair", early: i === 0 } }));
  if (plan.hasSites) repairs.push({ at: last + LAST_START, op: { op: "repair", only_starts: true } });
  const settled = last + Math.max(...REPAIRS) + SETTLES;
  const steps = until === undefined ? [...history, ...repairs] : history;
  return {
    name,
    description,
    ...(plan.defect === undefined ? {} : { defect: plan.defect }),
    cluster: { deadlines: plan.cluster.ordinary === true, follows_remedies: true, ...plan.cluster },
    setup: {
      nodes: Object.fromEntries([
        ...plan.nodes.map((node) => [node, { power: true, network: true, ...placeOf(plan, node) }]),
        ...plan.neverJoined.map((node) => [
          node,
          { power: false, network: false, joined: false, ...placeOf(plan, node) },
        ]),
      ]),
      services: plan.services,
      groups: plan.groups,
      rules: plan.rules,
      policy: plan.policy,
    },
    steps: steps.map(({ op }) => [op]),
    step_times: steps.map(({ at }) => at),
    ...(until === undefined ? { settled_at: settled } : {}),
    end_time: until ?? settled + 1,
  };
}

function placeOf({ racks, hasSites }: Plan, node: string): object {
  const rack = racks[node];
  return { ...(rack !== undefined && { rack }), ...(hasSites && { site: node[0] }) };
}

export function isOrdinary({ cluster }: Plan): boolean {
  return cluster.ordinary === true;
}

export function scenarioOf(plan: Plan): Scenario {
  return parseScenario(scenarioFile(plan, "random", ""));
}

/** Ordinary commands of administrators. Every other operation counts as a fault. */
const COMMAND =
  /^(service\.|guest\.request|maintenance|(dis)?arm|agent\.restart|node\.(reboot|shutdown)|fence\.|cluster\.|job\.(run|add)|volume\.(move|revert)|delay)/;

export function countFaults({ history }: Plan): number {
  return history.filter(({ op }) => !COMMAND.test(op.op)).length;
}
