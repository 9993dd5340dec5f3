import { isDeepStrictEqual } from "node:util";
import { type DiskRemoval, DRILL_LABEL, type Guest, type GuestHardware } from "../../../crds/index.ts";
import { RecentMap } from "../../../lib/recent-map.ts";
import type { Host } from "../../host/index.ts";
import { list, number, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import { legacyHardware } from "./qemu/index.ts";

interface HardwareRecord {
  readonly vmid: number;
  /** The uid of the Guest object. */
  readonly uid: string;
  readonly hardware: GuestHardware;
}

/** The host's file with a machine's virtual hardware. A damaged one is rewritten from the Guest's status. */
export const RECORD = new StateFile<HardwareRecord>(
  record({ vmid: number, uid: text, hardware: record({ devices: list(record({})) }) }),
  { use: undefined },
);

/**
 * This host's copies of `Guest.status.hardware`. Every host saves a copy for every machine, so that its virtual
 * hardware survives the loss of both the Guest object and the machine's own host.
 */
export class HardwareRecords {
  readonly #host: Host;
  readonly #namespace: string;
  readonly #known = new RecentMap<string, HardwareRecord | undefined>();

  constructor(host: Host, namespace: string) {
    this.#host = host;
    this.#namespace = namespace;
  }

  /**
   * A machine's virtual hardware: the newer of this host's record and `Guest.status.hardware`, which may be lost or
   * outdated. Undefined before the first start, and for containers and services.
   */
  async of(guest: Guest): Promise<GuestHardware | undefined> {
    if (guest.spec.machine === undefined) return undefined;
    const { vmid, adoptedFrom = [], hardware } = guest.status ?? {};
    const record = await this.#read(guest.metadata.name);
    const isOwn =
      record !== undefined && record.vmid === vmid && [guest.metadata.uid, ...adoptedFrom].includes(record.uid);
    if (isOwn && record.hardware.revision > (hardware?.revision ?? -1)) return record.hardware;
    return hardware ?? legacyHardware(guest);
  }

  /** Saves the machine's virtual hardware (`Guest.status.hardware`) in a host file, unless that file is newer. */
  async keep(guest: Guest): Promise<void> {
    if (guest.status?.hardware !== undefined) await this.#write(guest, await this.of(guest));
  }

  /** Gives the machine a new VM generation ID at its next start. Call it if its disks are rolled back or replaced. */
  async endGeneration(guest: Guest): Promise<void> {
    const known = await this.of(guest);
    if (known?.generationId === undefined) return;
    const { generationId: _, ...hardware } = known;
    await this.#write(guest, { ...hardware, revision: hardware.revision + 1 });
  }

  /** The names of the machines whose records belong to removed disks. */
  async namesOf({ vmid, uid }: DiskRemoval): Promise<string[]> {
    const prefix = `${this.#namespace}.`;
    const names: string[] = [];
    for (const file of await this.#host.folders.list(PATHS.hardware)) {
      if (!file.startsWith(prefix) || !file.endsWith(".json")) continue;
      const name = file.slice(prefix.length, -".json".length);
      const record = await this.#read(name);
      if (record?.vmid === vmid && record.uid === uid) names.push(name);
    }
    return names;
  }

  async forget(name: string, vmid: number): Promise<void> {
    if ((await this.#read(name))?.vmid !== vmid) return;
    await this.#host.removeFile(this.#file(name));
    this.#known.delete(name);
  }

  async #write({ metadata: { name, uid, labels }, status }: Guest, hardware: GuestHardware | undefined): Promise<void> {
    // Save no hardware file for a FailoverTest's clone: it starts only once, and nothing would delete the file.
    if (labels?.[DRILL_LABEL] !== undefined) return;
    if (uid === undefined || status?.vmid === undefined || hardware === undefined) return;
    const record = { vmid: status.vmid, uid, hardware };
    const before = await this.#read(name);
    if (isDeepStrictEqual(record, before)) return;
    // Save the virtual hardware for a Guest that is later recreated. Such a Guest does not overwrite the file before
    // inheriting from it, because its `hardware` is undefined until it has adopted its old disks.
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
