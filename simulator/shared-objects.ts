/** Replaces the API server in the simplified conformance simulator: users' requests, HA states and leases. */
import type {
  AgentMode,
  CommandResult,
  CrmState,
  DisarmMode,
  DisarmRecord,
  GuestRecord,
  GuestRequest,
  GuestView,
  HaPolicy,
  MembershipReport,
  NodeRecord,
  Rule,
} from "../controllers/ha/step/index.ts";
import type { Guests } from "./guests.ts";
import {
  DEFAULT_DEFINED,
  DEFAULT_MEASURED,
  parseService,
  type Scenario,
  type ScenarioService,
  type Usage,
  type Want,
} from "./scenario.ts";

export interface Lease {
  holder: "agent" | "crm" | "none";
  /** The number of the host's boot in which its agent took the lease. */
  boot: number;
  epoch: number;
  /** When the lease was last renewed, in virtual milliseconds. */
  renewedAt: number;
}

export interface AgentStatus {
  mode?: AgentMode;
  readonly results: Map<string, CommandResult>;
}

export class SharedObjects {
  readonly services = new Map<string, ScenarioService>();
  readonly defined = new Map<string, Usage>();
  readonly measured = new Map<string, Usage>();
  readonly maintenance = new Set<string>();
  readonly leases = new Map<string, Lease>();
  readonly agents = new Map<string, AgentStatus>();
  /** By node: the corosync membership that its lease reports. */
  readonly reports = new Map<string, MembershipReport>();
  disarm: DisarmMode | undefined;
  requests: GuestRequest[] = [];
  /** The HA states of guests and nodes, as the CRM last stored them. */
  crm: CrmState | undefined;
  /** Caches the CRM's input for each guest, which is reused while the guest is unchanged. */
  readonly #views = new Map<string, { service: ScenarioService; view: GuestView }>();
  readonly #seen: Record<string, GuestView> = {};
  readonly #byNode = new Map<string, Set<string>>();
  readonly scenario: Scenario;

  constructor(scenario: Scenario) {
    this.scenario = scenario;
    for (const [id, service] of Object.entries(scenario.services)) this.services.set(id, service);
    for (const [id, usage] of Object.entries(scenario.defined)) this.defined.set(id, usage);
    for (const [id, usage] of Object.entries(scenario.measured)) this.measured.set(id, usage);
  }

  lease(node: string): Lease {
    return this.leases.getOrInsert(node, { holder: "none", boot: 0, epoch: 0, renewedAt: Number.NEGATIVE_INFINITY });
  }

  agent(node: string): AgentStatus {
    return this.agents.getOrInsert(node, { results: new Map() });
  }

  /** Stores the CRM's state for one guest. Undefined removes it. */
  writeService(id: string, record: GuestRecord | undefined): void {
    const services = this.#stored().guests as Record<string, GuestRecord>;
    const old = services[id];
    for (const node of old ? [old.node, old.target] : []) if (node !== undefined) this.#byNode.get(node)?.delete(id);
    if (record === undefined) {
      delete services[id];
      return;
    }
    services[id] = record;
    for (const node of [record.node, record.target]) {
      if (node === undefined) continue;
      const ids = this.#byNode.get(node) ?? new Set<string>();
      this.#byNode.set(node, ids.add(id));
    }
  }

  writeNode(name: string, record: NodeRecord): void {
    (this.#stored().nodes as Record<string, NodeRecord>)[name] = record;
  }

  writeDisarm(disarm: DisarmRecord | undefined): void {
    const { disarm: _old, ...rest } = this.#stored();
    this.crm = { ...rest, ...(disarm === undefined ? {} : { disarm }) };
  }

  /** The guests that the CRM has assigned to the node, or is moving there. */
  servicesOf(node: string): ReadonlySet<string> {
    return this.#byNode.get(node) ?? NO_SERVICES;
  }

  /** Replaces the CRM's whole state, and rebuilds the index of guests by node. */
  writeState(state: CrmState): void {
    this.crm = state;
    this.#byNode.clear();
    for (const id in state.guests) {
      const record = state.guests[id];
      if (!record) continue;
      for (const node of record.target === undefined || record.target === record.node
        ? [record.node]
        : [record.node, record.target]) {
        const ids = this.#byNode.get(node);
        if (ids) ids.add(id);
        else this.#byNode.set(node, new Set([id]));
      }
    }
  }

  #stored(): CrmState {
    this.crm ??= {
      guests: {},
      nodes: {},
      commandCount: 0,
      imbalancedRounds: 0,
      idleRounds: 0,
      lastRoundAt: 0,
      goneSince: {},
    };
    return this.crm;
  }

  change(id: string, change: Partial<ScenarioService>): void {
    const service = this.services.get(id);
    if (service) this.services.set(id, { ...service, ...change });
  }

  unlock(id: string): void {
    const service = this.services.get(id);
    if (!service) return;
    const { lock: _lock, ...rest } = service;
    this.services.set(id, rest);
  }

  add(id: string, given: Record<string, unknown>): void {
    this.services.set(id, parseService(given));
  }

  rules(): readonly Rule[] {
    return this.scenario.rules as readonly Rule[];
  }

  policy(): HaPolicy {
    const { scheduler, placeOnStart, autoRebalance } = this.scenario.policy;
    return {
      scheduler,
      rebalanceOnStart: placeOnStart,
      ...(autoRebalance ? { autoRebalance } : {}),
      ...(this.disarm === undefined ? {} : { disarm: this.disarm }),
    };
  }

  /** The CRM's input for all guests. The returned object is reused, so it is valid only until the next call. */
  guestViews(guests: Guests): Readonly<Record<string, GuestView>> {
    for (const id in this.#seen) if (!this.services.has(id)) delete this.#seen[id];
    for (const [id, service] of this.services) {
      const view = this.#guestView(id, service, guests);
      if (this.#seen[id] !== view) this.#seen[id] = view;
    }
    return this.#seen;
  }

  /** The CRM's input for one guest: its settings, load, last command result, and whether it runs. */
  #guestView(id: string, service: ScenarioService, guests: Guests): GuestView {
    const recordNode = this.crm?.guests[id]?.node ?? service.node;
    const result = this.agents.get(recordNode)?.results.get(id);
    const running = guests.runsOn(id, service.node);
    const measured = this.measured.get(id) ?? DEFAULT_MEASURED;
    const defined = this.defined.get(id) ?? DEFAULT_DEFINED;
    const known = this.#views.get(id);
    if (
      known?.service === service &&
      known.view.result === result &&
      known.view.running === running &&
      known.view.measured === measured &&
      known.view.defined === defined
    ) {
      return known.view;
    }
    const view: GuestView = {
      requested: REQUESTED[service.want],
      owner: service.node,
      maxRestarts: service.max_restart,
      maxRelocations: service.max_relocate,
      failback: service.failback,
      running,
      canMoveLive: guests.isMachine(id),
      defined,
      measured,
      ...(service.group === undefined ? {} : { group: service.group }),
      ...(service.lock === undefined ? {} : { lock: service.lock }),
      ...(result === undefined ? {} : { result }),
    };
    this.#views.set(id, { service, view });
    return view;
  }

  /** The measured load of all known guests that run on the node. */
  measuredOn(node: string, guests: Guests): Usage {
    let cpu = 0;
    let memory = 0;
    for (const id of guests.runningOn(node)) {
      if (this.crm?.guests[id] === undefined) continue;
      const usage = this.measured.get(id) ?? DEFAULT_MEASURED;
      cpu += usage.cpu;
      memory += usage.memory;
    }
    return { cpu, memory };
  }
}

const NO_SERVICES: ReadonlySet<string> = new Set();

const REQUESTED = {
  started: "Started",
  stopped: "Stopped",
  disabled: "Disabled",
  ignored: "Ignored",
} as const satisfies Record<Want, string>;
