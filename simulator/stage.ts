import type { Clock } from "../lib/clock.ts";
import type { KubeApi } from "../lib/kube/index.ts";
import type { MemoryApi, StoreWrite } from "./api/memory-api.ts";
import type { ControllersPod } from "./controllers-pod.ts";
import type { Corosync } from "./corosync.ts";
import type { Disks } from "./disks/disks.ts";
import type { Guests } from "./guests.ts";
import type { FenceDevices } from "./host/fence-device.ts";
import type { NodeParts, SimulatedNode } from "./host/node.ts";
import type { Network } from "./network.ts";
import type { Random } from "./random.ts";
import type { Recorder } from "./recorder.ts";
import type { Scenario, Usage } from "./scenario.ts";
import type { Seams } from "./seams.ts";
import type { VirtualTime } from "./virtual-time.ts";

export interface Crash {
  /** Until they are started again. */
  readonly afterMs: number;
  readonly withStandby: boolean;
}

/**
 * What makes a cluster one of two sites. Both have the same guests and pools, so a guest that runs at both runs twice.
 */
export interface Site {
  readonly name: string;
  readonly time: VirtualTime;
  readonly random: Random;
  readonly recorder: Recorder;
  readonly guests: Guests;
  readonly disks: Disks;
  readonly peers: NodeParts["peers"];
  isPrimary(guest: string): boolean;
  isAtPeer(guest: string): boolean;
  isFarBehindPeer(guest: string, dataAt: number): boolean;
  written(write: StoreWrite): void;
}

/** The interface of the world for operations and planted defects. */
export interface Stage {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  /** Nobody's: it never stands still. */
  readonly clock: Clock;
  readonly random: Random;
  readonly api: MemoryApi;
  /** Of the administrators. */
  readonly admin: KubeApi;
  readonly network: Network;
  readonly corosync: Corosync;
  readonly guests: Guests;
  readonly disks: Disks;
  /** What guests use now, where that is not what all do. */
  readonly usage: Map<string, Usage>;
  /** In the order of their names. */
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
  readonly names: readonly string[];
  readonly pods: readonly ControllersPod[];
  readonly fenceDevices: FenceDevices;
  /** Milliseconds from a cut to the order to start elsewhere. */
  readonly recoveryBound: number;
  /** Migrations that were asked for. */
  moves: number;
  /** Puts the store back to the last backup. */
  restore: (() => void) | undefined;
  /** The leader dies right after it wrote such an effect. */
  crashAfter: (Crash & { readonly effect: string }) | undefined;
  /** @throws QuorateError UnknownNode */
  host(name: string): SimulatedNode;
  /** Only a host that joined has power. */
  powerOn(name: string): void;
  crashLeader(crash: Crash): void;
  /** A second installation of the controllers, beside the first. */
  installAgain(): void;
  usageOf(guest: string): Usage;
  lockedServices(): readonly string[];
  /** The host's corosync is in a ring that has a majority. */
  isMember(name: string): boolean;
  /** False while a mirror keeps the guest from running in this cluster. */
  isPrimary(guest: string): boolean;
  /** The other site has taken the guest over, whether or not this one knows it. */
  isAtPeer(guest: string): boolean;
  /** A failover to data of this time waits for consent, because the other site has a much newer copy. */
  isFarBehindPeer(guest: string, dataAt: number): boolean;
  env(kind: string, data: Readonly<Record<string, unknown>>): void;
}

export interface Defect {
  readonly summary: string;
  /** Only such a world shows it. */
  readonly needs?: "disks" | "sites";
  readonly plant: (world: Stage) => Seams;
}
