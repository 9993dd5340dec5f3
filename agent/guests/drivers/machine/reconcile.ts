import type { Clock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestDetails, GuestFault, GuestKey, ReconcileOptions } from "../driver.ts";
import { guestId } from "../names.ts";
import { addressesIn, usable } from "./addresses.ts";
import { answerWithin } from "./answer-within.ts";
import type { GuestClocks } from "./guest-clocks.ts";
import { migrationEnd } from "./migration-marks.ts";
import type { MonitorAccess } from "./monitors.ts";
import { type BlockNodes, diskVolumes, type Machine } from "./shape.ts";
import type { SnapshotHolds } from "./snapshot-holds.ts";
import { hasSyncSession } from "./sync/marks.ts";
import type { Tpms } from "./tpm.ts";

const AGENT_WITHIN_MS = 3_000;
/** How long a machine's IP addresses from its QEMU guest agent are cached, once it has any. */
const AGENT_AGAIN_MS = 10_000;

/** What a driver knows of a running machine. */
export interface Inspection {
  /** The definition with which the machine was started. */
  readonly started: Machine;
  readonly pendingChanges: readonly string[];
  readonly cards: readonly { readonly macAddress: string }[];
  readonly fault?: GuestFault | undefined;
  blockNodes(): Promise<BlockNodes>;
  /** False while no process in the guest has the guest agent's channel open. Default: true. */
  isAgentListening?(): Promise<boolean>;
}

interface ReconcileParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly monitors: MonitorAccess;
  readonly holds: SnapshotHolds;
  readonly tpms: Tpms;
  readonly guestClocks: GuestClocks;
}

/** Keeps running machines in line with their definitions. See `GuestDriver.reconcile`. */
export class Reconciler {
  readonly #parts: ReconcileParts;
  /** The last poll of each guest agent. `addresses` is absent if it did not respond. */
  readonly #answers = new Map<string, { readonly at: number; readonly addresses?: string[] }>();
  /** By machine: the volume sizes already applied, as JSON. QEMU is not queried again while the spec matches them. */
  readonly #reached = new Map<string, string>();

  constructor(parts: ReconcileParts) {
    this.#parts = parts;
  }

  /** Drops the cached state of a machine that has exited. */
  forget(key: GuestKey): void {
    this.#answers.delete(guestId(key));
    this.#reached.delete(guestId(key));
    this.#parts.guestClocks.forget(key);
  }

  async reconcile(guest: Machine, found: Inspection, grow: ReconcileOptions["grow"]): Promise<GuestDetails> {
    const { host, tpms } = this.#parts;
    const { spec } = found.started;
    const tpm = spec.tpm === "Enabled" ? await tpms.fault(guest) : undefined;
    // No resize during a migration: the target has created its disks with the current sizes.
    const sizes = (await migrationEnd(host, guest)) === undefined ? await this.#growDisks(guest, found, grow) : {};
    const reported = spec.agent === "Enabled" ? await this.#askAgent(guest, found) : undefined;
    const fixed = (spec.networks ?? []).flatMap(({ address }) => address?.split("/")[0] ?? []);
    const fault = found.fault ?? tpm ?? sizes.fault;
    return {
      pendingChanges: [...new Set([...found.pendingChanges, ...(sizes.isPending ? ["volumes"] : [])])],
      addresses: reported !== undefined && reported.length > 0 ? reported : usable(fixed),
      ...(spec.agent === "Enabled" && { agentAnswers: reported !== undefined }),
      ...(fault && { fault }),
    };
  }

  /** Grows each enlarged volume on its storage, and then in QEMU, which notifies the guest. */
  async #growDisks(
    guest: Machine,
    { started, blockNodes }: Inspection,
    grow: ReconcileOptions["grow"],
  ): Promise<{ isPending?: boolean; fault?: GuestFault }> {
    const wanted = JSON.stringify(diskVolumes(guest).map(({ volume, sizeBytes }) => [volume, sizeBytes]));
    if (this.#reached.get(guestId(guest)) === wanted) return {};
    if (await hasSyncSession(this.#parts.host, guest)) return {};
    const nodes = await blockNodes();
    let isPending = false;
    for (const volume of diskVolumes(guest)) {
      const { node, size } = nodes.get(`volume/${volume.volume}`) ?? {};
      const before = started.volumes.find((each) => each.volume === volume.volume);
      // QEMU can resize a disk only by its block node's name, which is unknown if an older Quorate release started the
      // machine. Report such a resize as pending until the machine restarts.
      if (size === undefined) isPending ||= volume.sizeBytes > (before?.sizeBytes ?? Infinity);
      else if (volume.sizeBytes > size)
        try {
          await grow(volume);
          await this.#parts.monitors.command(guest, "block_resize", { "node-name": node, size: volume.sizeBytes });
        } catch (error) {
          const message = `volume "${volume.volume}" does not grow: ${classify(error).message}`;
          return { isPending, fault: { reason: "VolumeNotGrown", message } };
        }
    }
    if (!isPending) this.#reached.set(guestId(guest), wanted);
    return { isPending };
  }

  /** The IP addresses from the QEMU guest agent; undefined without a reply. During a snapshot, the last known ones. */
  async #askAgent(guest: Machine, { cards, isAgentListening }: Inspection): Promise<string[] | undefined> {
    const { clock, guestClocks, holds, monitors } = this.#parts;
    const interfaces = async () => {
      if ((await isAgentListening?.()) === false) return undefined;
      using agent = await monitors.agent(guest);
      const asked = agent.command("guest-network-get-interfaces");
      const answer = await answerWithin(clock, AGENT_WITHIN_MS, "the guest agent", asked);
      await guestClocks.catchUp(guest, agent);
      return answer;
    };
    const last = this.#answers.get(guestId(guest));
    const at = clock.elapsedMs();
    if (!last?.addresses?.length || at - last.at >= AGENT_AGAIN_MS || guestClocks.isDue(guest))
      await holds.whenFree(guest, async () => {
        const answer = await interfaces().catch(() => undefined);
        this.#answers.set(
          guestId(guest),
          answer === undefined ? { at } : { at, addresses: addressesIn(answer, cards) },
        );
      });
    return this.#answers.get(guestId(guest))?.addresses;
  }
}
