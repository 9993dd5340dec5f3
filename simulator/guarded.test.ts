/**
 * Runs the steps of CRM and LRM together with random histories. A guest that counts as guarded must really be guarded.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DEFAULT_LRM_PARAMETERS,
  type DecidedState,
  initialLrmState,
  type LrmEffect,
  type LrmState,
  type LrmWork,
  lrmStep,
  type ReportedMode,
} from "../agent/ha/lrm/step/index.ts";
import {
  answerOf,
  type CommandResult,
  type CrmEffect,
  type CrmState,
  crmStep,
  DEFAULT_CRM_PARAMETERS,
  type DisarmMode,
  type GuestRecord,
  type GuestRequest,
  guards,
  initialCrmState,
  type NodeView,
  type RequestedState,
} from "../controllers/ha/step/index.ts";
import { fc } from "../lib/testing/properties.ts";

const NODES = ["n1", "n2", "n3"] as const;

/** A host with its watchdog and its agent, which reads the objects as late as the history says. */
class Host {
  readonly name: string;
  /** The device is there, and nobody else has it open. */
  isFree = true;
  armed = false;
  running = false;
  record: GuestRecord | undefined;
  owner = "n1";
  disarmed = false;
  mode: ReportedMode = "Idle";
  work: LrmWork | undefined;
  /** Not written yet. */
  answer: CommandResult | undefined;
  #lrm: LrmState = initialLrmState();

  constructor(name: string) {
    this.name = name;
  }

  step(now: number): void {
    const here = this.record !== undefined && (this.record.node === this.name || this.record.target === this.name);
    const result = lrmStep(
      this.#lrm,
      {
        node: this.name,
        quorate: true,
        storeReadable: true,
        lease: { holder: "self", epoch: 1 },
        watchdog: { armed: this.armed, expiring: false, ...(this.isFree ? {} : { problem: "EBUSY" }) },
        guests: here && this.record ? { web: this.#guest(this.record) } : {},
        strays: this.running && !here ? ["web"] : [],
        work: this.work === undefined ? {} : { web: this.work },
        disarmed: this.disarmed,
        maintenance: false,
        reportedMode: this.mode,
        sameRound: false,
      },
      now,
      DEFAULT_LRM_PARAMETERS,
    );
    this.#lrm = result.state;
    for (const effect of result.effects) this.#apply(effect);
  }

  #guest({ state, node, target, command }: GuestRecord) {
    return {
      state: state as DecidedState,
      node,
      ...(target === undefined ? {} : { target }),
      command,
      maxRestarts: 0,
      owner: this.owner,
      running: this.running,
      canMoveLive: false,
    };
  }

  #apply(effect: LrmEffect): void {
    if (effect.type === "armWatchdog") this.armed ||= this.isFree;
    else if (effect.type === "disarmWatchdog") this.armed = false;
    else if (effect.type === "start" || effect.type === "stop" || effect.type === "move")
      this.work = { uid: effect.uid, action: effect.type };
    else if (effect.type === "forgetWork") this.work = undefined;
    else if (effect.type === "setMode") this.mode = effect.mode;
    else if (effect.type === "report")
      this.answer = { uid: effect.uid, outcome: effect.outcome, nodeName: this.name, armed: effect.armed };
  }

  /** What is under way ends. A move or a stop may fail before the guest was stopped, or after. */
  end(isOk: boolean, stopped: boolean): void {
    if (this.work === undefined || this.work.outcome !== undefined) return;
    this.running = this.work.action === "start" ? this.running || isOk : this.running && !isOk && !stopped;
    this.work = { ...this.work, outcome: isOk ? "Ok" : "Failed" };
  }

  /** @param result as the API server has it */
  restartAgent(result: CommandResult | undefined): void {
    const known = result?.nodeName === this.name ? { web: { uid: result.uid, outcome: result.outcome } } : {};
    this.#lrm = initialLrmState(known);
    this.work = undefined;
    this.answer = undefined;
  }
}

class World {
  readonly hosts = NODES.map((name) => new Host(name));
  requested: RequestedState = "Started";
  disarm: DisarmMode | undefined;
  owner = "n1";
  /** As the API server has them. */
  record: GuestRecord | undefined;
  result: CommandResult | undefined;
  agreed = false;
  #crm: CrmState = initialCrmState({}, {}, 0);
  #leader = 0;
  #now = 0;

  constructor() {
    const [n1] = this.hosts;
    if (n1) n1.running = true; // before it is taken under HA
  }

  leads(move: string | undefined): void {
    const node = ({ mode }: Host): NodeView => ({
      member: true,
      agentAlive: true,
      agentMode: mode,
      maintenance: false,
      lease: "agent",
      fence: { proven: false, reasons: [] },
      hardwareFencing: false,
      capacity: { cpu: 8, memory: 64e9 },
    });
    const requests: GuestRequest[] =
      move === undefined ? [] : [{ op: "move", guest: "web", target: move, mode: "restart" }];
    const { state, effects } = crmStep(
      this.#crm,
      {
        incarnation: `l${this.#leader}`,
        quorate: true,
        sameRound: false,
        nodes: Object.fromEntries(this.hosts.map((host) => [host.name, node(host)])),
        guests: {
          web: {
            requested: this.requested,
            owner: this.owner,
            maxRestarts: 0,
            maxRelocations: 3,
            failback: true,
            running: this.hosts.some(({ name, running }) => running && name === this.owner),
            canMoveLive: false,
            defined: { cpu: 1, memory: 1e9 },
            ...(this.result === undefined ? {} : { result: this.result }),
          },
        },
        groups: {},
        rules: [],
        policy: {
          scheduler: "basic",
          rebalanceOnStart: false,
          ...(this.disarm === undefined ? {} : { disarm: this.disarm }),
        },
        requests,
      },
      this.#now,
      DEFAULT_CRM_PARAMETERS,
    );
    this.#crm = state;
    for (const effect of effects) this.#apply(effect);
  }

  #apply(effect: CrmEffect): void {
    if (effect.type === "setResource") this.record = effect.record;
    else if (effect.type === "setNodeOwner") this.owner = effect.node;
    else if (effect.type === "setDisarm") this.agreed = effect.disarm?.agreed === true;
  }

  newLeader(): void {
    this.#leader += 1;
    const guests = this.record === undefined ? {} : { web: this.record };
    this.#crm = initialCrmState(guests, {}, this.#now, this.#crm.disarm);
  }

  act(host: Host, { kind, target, yes, also }: Act): void {
    this.#now += 3_000;
    if (kind === "crm") this.leads(undefined);
    else if (kind === "move") this.leads(target);
    else if (kind === "leader") this.newLeader();
    else if (kind === "want") this.requested = yes ? "Started" : also ? "Stopped" : "Disabled";
    else if (kind === "disarm") this.disarm = yes ? (also ? "Freeze" : "Ignore") : undefined;
    else if (kind === "agent") host.step(this.#now);
    else if (kind === "end") host.end(yes, also);
    else if (kind === "device") host.isFree = yes;
    else if (kind === "restart") host.restartAgent(this.result);
    else if (kind === "reads") {
      if (yes || also) [host.record, host.owner] = [this.record, this.owner];
      if (yes || !also) host.disarmed = this.agreed;
    } else if (host.answer !== undefined) {
      this.result = host.answer;
      host.answer = undefined;
    }
  }

  /** If the CRM counts the guest as guarded, its host must have an armed watchdog while the guest runs. */
  check(): void {
    const { record, result } = this;
    if (record === undefined || record.state === "Error") return; // an agent lets go of what was given up
    const answer = answerOf(record, result);
    if (record.guarded !== true && (answer === undefined || !guards(answer))) return;
    const host = this.hosts.find(({ name }) => name === record.node);
    assert.ok(
      host?.running === false || host?.armed,
      `guarded on ${record.node}, where it runs and no watchdog is armed`,
    );
  }
}

const act = fc.record({
  kind: fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom("crm", "agent", "reads", "answer") },
    { weight: 1, arbitrary: fc.constantFrom("end", "move", "leader", "want", "disarm", "device", "restart") },
  ),
  host: fc.nat(2),
  target: fc.constantFrom(...NODES),
  yes: fc.boolean(),
  also: fc.boolean(),
});
type Act = typeof act extends fc.Arbitrary<infer T> ? T : never;

test("a guest that the CRM counts as guarded does not run where no watchdog is armed, whatever failed before", async () => {
  await fc.assert(
    fc.property(fc.array(act, { minLength: 20, maxLength: 120, size: "max" }), (acts) => {
      const world = new World();
      for (const each of acts) {
        const host = world.hosts[each.host];
        assert.ok(host);
        world.act(host, each);
        world.check();
      }
    }),
    { numRuns: 3000 },
  );
});
