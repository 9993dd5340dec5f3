import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import type { GuestDetails, GuestFault, ReconcileOptions } from "../driver.ts";
import {
  addressesIn,
  answerWithin,
  diskVolumes,
  migrationEnd,
  pendingChanges,
  type SnapshotHolds,
  type Tpms,
} from "../qemu/index.ts";
import { hasOtherXml } from "./launch.ts";
import { type Block, nodesOf } from "./live.ts";
import type { DomainMonitors } from "./monitors.ts";
import type { DomainGuest } from "./shape.ts";
import type { Started } from "./traces.ts";

const AGENT_WITHIN_MS = 3_000;

interface ReconcileParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly monitors: DomainMonitors;
  readonly holds: SnapshotHolds;
  readonly tpms: Tpms;
}

/** Keeps running domains in line with their definitions. See `GuestDriver.reconcile`. */
export class Reconciler {
  readonly #parts: ReconcileParts;
  /** The last answer of each guest agent, by the process of its domain. */
  readonly #told = new Map<number | undefined, string[] | undefined>();

  constructor(parts: ReconcileParts) {
    this.#parts = parts;
  }

  forget({ pid }: Started): void {
    this.#told.delete(pid);
  }

  async reconcile(started: Started, guest: DomainGuest, grow: ReconcileOptions["grow"]): Promise<GuestDetails> {
    const { host, monitors, tpms } = this.#parts;
    const { spec } = started.guest;
    await monitors.with(guest, (domain) => domain.makeTransient());
    // The target has made its disks with their present sizes.
    const notGrown = (await migrationEnd(host, guest)) === undefined ? await this.#grow(guest, grow) : undefined;
    const fault = (spec.tpm === "Enabled" ? await tpms.fault(guest) : undefined) ?? notGrown;
    const addresses = spec.agent === "Enabled" ? await this.#askAgent(started) : undefined;
    const changes = pendingChanges(ofSpec(started.guest), ofSpec(guest));
    return {
      pendingChanges: [...new Set([...changes, ...((await hasOtherXml(host, started.guest)) ? ["machine.xml"] : [])])],
      addresses: addresses ?? [],
      ...(spec.agent === "Enabled" && { agentAnswers: addresses !== undefined }),
      ...(fault && { fault }),
    };
  }

  /** The storage first, then QEMU, which tells the guest. */
  async #grow(guest: DomainGuest, grow: ReconcileOptions["grow"]): Promise<GuestFault | undefined> {
    const { monitors } = this.#parts;
    const nodes = nodesOf(guest, (await monitors.command(guest, "query-block")) as Block[]);
    for (const volume of diskVolumes(guest)) {
      const { node, size = Infinity } = nodes.get(`volume/${volume.volume}`) ?? {};
      if (volume.sizeBytes <= size) continue;
      try {
        await grow(volume);
        await monitors.command(guest, "block_resize", { "node-name": node, size: volume.sizeBytes });
      } catch (error) {
        const message = `volume "${volume.volume}" does not grow: ${classify(error).message}`;
        return { reason: "VolumeNotGrown", message };
      }
    }
    return undefined;
  }

  /** Undefined if the guest agent does not answer. While a snapshot uses it, its last answer stands. */
  async #askAgent({ guest, pid, macAddresses }: Started): Promise<string[] | undefined> {
    const { clock, holds, monitors } = this.#parts;
    const cards = macAddresses.map((macAddress) => ({ macAddress }));
    await holds.whenFree(guest, async () => {
      using agent = await monitors.agent(guest);
      const asked = agent.command("guest-network-get-interfaces");
      const answer = await answerWithin(clock, AGENT_WITHIN_MS, "the guest agent", asked).catch(() => undefined);
      this.#told.set(pid, answer === undefined ? undefined : addressesIn(answer, cards));
    });
    return this.#told.get(pid);
  }
}

/** Without what the driver has added, and what needs no restart. */
function ofSpec(guest: DomainGuest): DomainGuest {
  const {
    isClone: _clone,
    mayUseHost: _host,
    started: _started,
    hardware: _hardware,
    nodeNames: _nodes,
    ...spec
  } = guest.spec;
  return { ...guest, spec };
}
