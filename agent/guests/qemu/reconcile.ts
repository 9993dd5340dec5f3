import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import type { GuestDetails, GuestFault, VolumeDefinition } from "../driver.ts";
import { guestId, runtimeFolder } from "../names.ts";
import { addressesIn, usable } from "./addresses.ts";
import { answerWithin } from "./answer-within.ts";
import { nodeName } from "./device-args.ts";
import { GuestAgent } from "./guest-agent.ts";
import type { Monitors } from "./monitors.ts";
import { diskVolumes, type Machine } from "./shape.ts";
import type { SnapshotHolds } from "./snapshot-holds.ts";
import { pendingChanges, readStarted, writeStarted } from "./started.ts";
import { isJoined, replug, tapsOf } from "./taps.ts";
import type { Tpms } from "./tpm.ts";

const AGENT_WITHIN_MS = 3_000;
/** A guest agent that has told an address is asked again after this long. */
const AGENT_AGAIN_MS = 10_000;

interface ReconcileParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly monitors: Monitors;
  readonly holds: SnapshotHolds;
  readonly tpms: Tpms;
}

type Grow = (volume: VolumeDefinition) => Promise<void>;

/** Keeps running machines in line with their definitions. See `GuestDriver.reconcile`. */
export class Reconciler {
  readonly #parts: ReconcileParts;
  /** The last answer of each guest agent. Without addresses: it did not answer. */
  readonly #told = new Map<string, { readonly at: number; readonly addresses?: string[] }>();
  /** The sizes that the disks of each machine have in QEMU, by node name. */
  readonly #sizes = new Map<string, Map<string, number>>();

  constructor(parts: ReconcileParts) {
    this.#parts = parts;
  }

  /** The machine is started anew. */
  forget(guest: Machine): void {
    this.#told.delete(guestId(guest));
    this.#sizes.delete(guestId(guest));
  }

  /** @param grow absent: disks keep their sizes for now */
  async reconcile(guest: Machine, grow: Grow | undefined): Promise<GuestDetails> {
    const { host, tpms } = this.#parts;
    let started = await readStarted(host, guest);
    if (started === undefined) {
      // An older release started it. Changes count from here, but taps that differ from the spec are left as they are.
      const joined = await Promise.all(tapsOf(guest).map((tap) => isJoined(host, tap)));
      started = joined.every(Boolean) ? guest : { ...guest, spec: { ...guest.spec, networks: [] } };
      await writeStarted(host, started);
    }
    const network = await replug(host, tapsOf(started));
    const tpm = started.spec.tpm === "Enabled" ? await tpms.fault(guest) : undefined;
    const sizes = grow && (await this.#growDisks(started, guest, grow));
    const hasAgent = started.spec.agent === "Enabled";
    const told = hasAgent ? await this.#askAgent(started) : undefined;
    const fixed = (started.spec.networks ?? []).flatMap(({ address }) => address?.split("/")[0] ?? []);
    const fault = network ?? tpm ?? sizes?.fault;
    return {
      pendingChanges: [...new Set([...pendingChanges(started, guest), ...(sizes?.isPending ? ["volumes"] : [])])],
      addresses: told !== undefined && told.length > 0 ? told : usable(fixed),
      ...(hasAgent ? { agentAnswers: told !== undefined } : {}),
      ...(fault === undefined ? {} : { fault }),
    };
  }

  /** The storage first, then QEMU, which tells the guest. */
  async #growDisks(started: Machine, guest: Machine, grow: Grow): Promise<{ isPending: boolean; fault?: GuestFault }> {
    const sizes = await this.#sizesOf(guest);
    let isPending = false;
    for (const volume of diskVolumes(guest)) {
      const before = started.volumes.find((each) => each.volume === volume.volume);
      const device = started.spec.hardware?.devices.find(({ name }) => name === `volume/${volume.volume}`);
      const node = device && nodeName(device);
      const size = node === undefined ? undefined : sizes.get(node);
      // An older release named the node otherwise.
      if (node === undefined || size === undefined) isPending ||= volume.sizeBytes > (before?.sizeBytes ?? Infinity);
      else if (volume.sizeBytes > size)
        try {
          await grow(volume);
          await this.#parts.monitors.command(guest, "block_resize", { "node-name": node, size: volume.sizeBytes });
          sizes.set(node, volume.sizeBytes);
        } catch (error) {
          const message = `volume "${volume.volume}" does not grow: ${classify(error).message}`;
          return { isPending, fault: { reason: "VolumeNotGrown", message } };
        }
    }
    return { isPending };
  }

  async #sizesOf(guest: Machine): Promise<Map<string, number>> {
    const known = this.#sizes.get(guestId(guest));
    if (known !== undefined) return known;
    const answer = await this.#parts.monitors.command(guest, "query-named-block-nodes", { flat: true });
    const nodes = answer as { "node-name": string; image: { "virtual-size": number } }[];
    const sizes = new Map(nodes.map((node) => [node["node-name"], node.image["virtual-size"]]));
    this.#sizes.set(guestId(guest), sizes);
    return sizes;
  }

  /** Undefined if the guest agent does not answer. While a snapshot uses the channel, its last answer stands. */
  async #askAgent(guest: Machine): Promise<string[] | undefined> {
    const { clock, holds } = this.#parts;
    const last = this.#told.get(guestId(guest));
    const at = clock.elapsedMs();
    if (last === undefined || (last.addresses ?? []).length === 0 || at - last.at >= AGENT_AGAIN_MS)
      await holds.whenFree(guest, async () => {
        const answer = await this.#interfaces(guest).catch(() => undefined);
        this.#told.set(
          guestId(guest),
          answer === undefined ? { at } : { at, addresses: addressesIn(answer, tapsOf(guest)) },
        );
      });
    return this.#told.get(guestId(guest))?.addresses;
  }

  async #interfaces(guest: Machine): Promise<unknown> {
    const { host, clock, monitors } = this.#parts;
    // While nobody in the guest reads the channel, QEMU would queue the connections and their commands.
    const channels = (await monitors.command(guest, "query-chardev")) as {
      filename: string;
      "frontend-open": boolean;
    }[];
    if (!channels.some((each) => each.filename.includes("agent.sock") && each["frontend-open"])) return undefined;
    using agent = await GuestAgent.connect(host.path(runtimeFolder(guest)));
    return await answerWithin(clock, AGENT_WITHIN_MS, "the guest agent", agent.command("guest-network-get-interfaces"));
  }
}
