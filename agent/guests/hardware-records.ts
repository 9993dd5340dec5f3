import { isDeepStrictEqual } from "node:util";
import { DRILL_LABEL, type Guest, type GuestHardware } from "../../crds/index.ts";
import type { Host } from "../host/index.ts";
import { list, number, PATHS, record, StateFile, text } from "../runtime/index.ts";
import { releasedHardware } from "./qemu/index.ts";

interface HardwareRecord {
  readonly vmid: number;
  /** The uid of the Guest object. */
  readonly uid: string;
  readonly hardware: GuestHardware;
}

/** A damaged record is replaced from the Guest's status. */
export const RECORD = new StateFile<HardwareRecord>(
  record({ vmid: number, uid: text, hardware: record({ devices: list(record({})) }) }),
  { use: undefined },
);

/**
 * This host's copies of `Guest.status.hardware`. Every host has those of all guests, so they survive the loss of the
 * objects and of any host.
 */
export class HardwareRecords {
  readonly #host: Host;
  readonly #namespace: string;
  readonly #known = new Map<string, HardwareRecord | undefined>();

  constructor(host: Host, namespace: string) {
    this.#host = host;
    this.#namespace = namespace;
  }

  /**
   * The newest record: a status may be lost, or come from a backup. Undefined before the first start of a machine, and
   * for other guests.
   */
  async of(guest: Guest): Promise<GuestHardware | undefined> {
    if (guest.spec.machine === undefined) return undefined;
    const { vmid, adoptedFrom = [], hardware } = guest.status ?? {};
    const record = await this.#read(guest.metadata.name);
    const isOwn =
      record !== undefined && record.vmid === vmid && [guest.metadata.uid, ...adoptedFrom].includes(record.uid);
    if (isOwn && record.hardware.revision > (hardware?.revision ?? -1)) return record.hardware;
    return hardware ?? releasedHardware(guest);
  }

  /** Stores the hardware in the guest's status, unless this host has a newer record. */
  async keep(guest: Guest): Promise<void> {
    if (guest.status?.hardware !== undefined) await this.#write(guest, await this.of(guest));
  }

  /** The guest goes on from other data than it last ran with. Its next start chooses a new generation ID. */
  async endGeneration(guest: Guest): Promise<void> {
    const known = await this.of(guest);
    if (known?.generationId === undefined) return;
    const { generationId: _, ...hardware } = known;
    await this.#write(guest, { ...hardware, revision: hardware.revision + 1 });
  }

  async forget(name: string, vmid: number): Promise<void> {
    if ((await this.#read(name))?.vmid !== vmid) return;
    await this.#host.removeFile(this.#file(name));
    this.#known.delete(name);
  }

  async #write({ metadata: { name, uid, labels }, status }: Guest, hardware: GuestHardware | undefined): Promise<void> {
    // The clone of a drill starts only once, and nothing would remove its record.
    if (labels?.[DRILL_LABEL] !== undefined) return;
    if (uid === undefined || status?.vmid === undefined || hardware === undefined) return;
    const record = { vmid: status.vmid, uid, hardware };
    const before = await this.#read(name);
    if (isDeepStrictEqual(record, before)) return;
    // A Guest that was applied again has no hardware in its status until it is adopted, so it never replaces the record
    // that it needs.
    await RECORD.write(this.#host, this.#file(name), record);
    this.#known.set(name, record);
  }

  async #read(name: string): Promise<HardwareRecord | undefined> {
    if (!this.#known.has(name)) this.#known.set(name, await RECORD.read(this.#host, this.#file(name)));
    return this.#known.get(name);
  }

  #file(name: string): string {
    return `${PATHS.hardware}/${this.#namespace}.${name}.json`;
  }
}
