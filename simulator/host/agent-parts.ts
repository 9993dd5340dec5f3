import { Guests as GuestDrivers, GuestWatch, HostMemory } from "../../agent/guests/index.ts";
import { type GuestParts, type NodeParts, nodeParts, type PartsOptions } from "../../agent/node-parts.ts";
import { GuestOwner } from "../../agent/owner/index.ts";
import { Storages } from "../../agent/storage/index.ts";
import type { NodeUsage } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Guests } from "../guests.ts";
import type { Process } from "../process.ts";
import type { Usage } from "../scenario.ts";
import type { Seams } from "../seams.ts";
import { GuestUnits } from "./guest-units.ts";

export interface SimulatedGuests {
  readonly guests: Guests;
  readonly machine: Process;
  readonly agent: Process;
  /** What a guest uses of its host. */
  readonly usage: (guest: string) => Usage;
  /** The two hosts reach each other. */
  readonly reaches: (other: string) => boolean;
  readonly onStarted: (guest: string) => void;
  readonly seams: Seams;
}

/** Time that the copies of a guest take on their way, each time. */
const SEND_MS = 1000;

/** The shipped parts of the agent. Only the drivers of guests and the transfer of disks are simulated. */
export function agentParts(options: PartsOptions, simulated: SimulatedGuests): NodeParts {
  const { starts = (given: PartsOptions) => given } = simulated.seams;
  return nodeParts(options, (given, { caches }) => guestParts(starts(given, caches), caches, simulated));
}

function guestParts(options: PartsOptions, caches: NodeParts["caches"], simulated: SimulatedGuests): GuestParts {
  const { client, clock, host, log, node, namespace, permit, renewedAt, onChange } = options;
  const storages = new Storages({ host, node, cluster: () => caches.cluster() });
  const units = new GuestUnits({ ...simulated, node, namespace });
  const drivers = new GuestDrivers({ host, storage: () => undefined, drivers: [units] });
  const memory = new HostMemory(host, namespace);
  const guests = new GuestWatch({
    node,
    namespace,
    client,
    clock,
    log,
    drivers,
    memory,
    guests: () => caches.guests(),
    renewedAt,
    onChange,
  });
  const owner = new GuestOwner({
    clock,
    log,
    host,
    node,
    namespace,
    drivers,
    memory,
    storages,
    guest: (name) => {
      const guest = caches.guest(name);
      return guest === undefined ? undefined : guests.latest(guest);
    },
    isAdopted: () => caches.continues(),
    twinsOf: (name) => caches.twinsOf(name),
    permit,
    ...transfers(node, simulated),
    claim: () => () => undefined,
  });
  return {
    storages,
    drivers,
    machines: { look: async () => ({ architecture: "x86_64" }), offer: undefined },
    media: { look: async () => undefined, close: async () => undefined },
    health: { check: () => undefined },
    guests,
    owner,
    load: {
      measure: async () => undefined,
      get usage() {
        return usageOf(guests, simulated);
      },
    },
    replication: {
      tick: () => undefined,
      serve: async () => undefined,
      close: async () => undefined,
      endpoint: undefined,
    },
    recoveryPoints: { look: async () => undefined, close: async () => undefined },
    sleep: { look: async () => undefined },
  };
}

type Transfers = Pick<ConstructorParameters<typeof GuestOwner>[0], "abortReceives" | "sendVolumes" | "sendLast">;

/** Disks take their time to another host, and fail as the scenario says. */
function transfers(node: string, simulated: SimulatedGuests): Transfers {
  const { agent, machine } = simulated;
  return {
    abortReceives: async () => undefined,
    sendVolumes: async ({ metadata: { name } }, target) => {
      await agent.sleep(SEND_MS);
      const isRefused = simulated.guests.runsOn(name, node) && !simulated.guests.move(name, node);
      if (isRefused || !simulated.reaches(target) || !machine.runs)
        throw new QuorateError("RunFailed", `the copies of ${name} do not come to ${target}`);
    },
    sendLast: async () => {
      await agent.sleep(SEND_MS);
      return [];
    },
  };
}

/** The scheduler counts guests by what they use. What else a host uses is not simulated. */
function usageOf(guests: GuestWatch, { usage }: SimulatedGuests): NodeUsage {
  const here = guests.here().map((name) => {
    const { cpu, memory } = usage(name);
    return { name, cpuMillicores: cpu * 1000, memoryBytes: memory };
  });
  const sum = (what: "cpuMillicores" | "memoryBytes") => here.reduce((all, guest) => all + guest[what], 0);
  const total = { cpuMillicores: sum("cpuMillicores"), memoryBytes: sum("memoryBytes") };
  return { measurementTime: MEASURED, ...total, guests: here };
}

/** Nothing is decided by it. */
const MEASURED = "2026-01-01T00:00:00Z";
