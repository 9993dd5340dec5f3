/** Counts the results of invariant checks. A failure is a violation unless a documented limitation explains it. */
import type { Health } from "./disks/health.ts";
import type { Details } from "./exemption-causes.ts";
import { EXEMPTIONS } from "./exemptions.ts";
import type { Recorder } from "./recorder.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

/** Counts checks by `<invariant> <outcome>`. An outcome is `held`, `violated` or the name of an exemption. */
export type Verdicts = Record<string, number>;

/** The names of the invariants that a guest's start can violate. */
const OF_START = /^(guest\.(runs-twice|started-without-lease)|data\.(not-newest|too-old|los[st]-))/;

/** The invariants that limit only a wait or a delay. Several faults at once can exceed any such limit. */
const DEADLINES =
  /^(late-fence|data\.(unused|held-back|not-sent)|loss\.|progress\.(copy-behind|timed-out|host-without-agent|promotion-downtime))/;

export class Judge {
  readonly verdicts: Verdicts = {};
  readonly ops: Op[] = [];
  /** Each start of a guest, as `<guest> <time>`, whose failed check is explained by a documented limitation. */
  readonly exemptStarts = new Set<string>();
  starts = 0;
  readonly #world: Stage & { readonly recorder: Recorder };
  readonly #health: Health;
  readonly #recorded = new Set<string>();
  /** Each guest's last start: its virtual time, and how many operations preceded it. */
  readonly #lastStart = new Map<string, { readonly at: number; readonly ops: number }>();

  constructor(world: Stage & { readonly recorder: Recorder }, health: Health) {
    this.#world = world;
    this.#health = health;
  }

  /** Counts a guest's start. Call it before checking invariants, so that failures are attributed to this start. */
  started(guest: string): void {
    this.starts += 1;
    this.#lastStart.set(guest, { at: this.#world.time.now, ops: this.ops.length });
  }

  /** Records an invariant check, as failed if `details` is given. Ignores repeated failures per guest run and node. */
  check(rule: string, subject: string, details?: Details | false): void {
    const world = this.#world;
    if (!world.scenario.cluster.deadlines && DEADLINES.test(rule)) return;
    if (!details) return void this.#count(rule, "held");
    const start = this.#lastStart.get(subject);
    const opsSinceStart = this.ops.slice(start?.ops);
    const failure = { subject, details, world, health: this.#health, ops: this.ops, opsSinceStart };
    const [verdict = "violated", exemption] =
      Object.entries(EXEMPTIONS).find(([, { rules, applies }]) => rules.test(rule) && applies(failure)) ?? [];
    const run = `${subject} ${start?.at}`;
    const key = `${rule} ${verdict} ${run} ${details.nodes ?? details.node}`;
    if (this.#recorded.has(key)) return;
    this.#recorded.add(key);
    this.#count(rule, verdict);
    if (exemption && OF_START.test(rule)) this.exemptStarts.add(run);
    if (exemption && rule === "guest.runs-twice") world.disks.diverged(subject);
    world.recorder.add(world.time.now / 1000, {
      actor: "env",
      class: exemption === undefined || exemption.isHarmful ? "violation" : "exempt",
      kind: rule,
      subject,
      ...details,
      ...(exemption && { because: exemption.because }),
    });
  }

  #count(rule: string, verdict: string): void {
    const key = `${rule} ${verdict}`;
    this.verdicts[key] = (this.verdicts[key] ?? 0) + 1;
  }
}
