import { type Guest, type GuestUserData, hadDisks, overriddenFields } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { CONFIG_MAPS, type EventRecorder, SECRETS } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { PATHS } from "../../runtime/index.ts";
import { guestId, StartRefused } from "../drivers/index.ts";
import { floppyOf } from "./floppy.ts";
import { type SeedInputs, seedFiles } from "./seed-files.ts";

/** The folder of cloud-init seed disks. It is in memory, since they hold passwords. Each guest start rebuilds one. */
const SEEDS = PATHS.seeds;
const FIELDS = ["password", "userData", "networkData"] as const;

export interface SeedsOptions extends Pick<NodeContext, "namespace" | "host" | "secrets"> {
  readonly events: Pick<EventRecorder, "event">;
}

export class Seeds {
  readonly #options: SeedsOptions;

  constructor(options: SeedsOptions) {
    this.#options = options;
  }

  /**
   * Makes the guest's seed, a raw FAT disk alone in a folder that only root can enter.
   * @returns its path on the host; undefined for a guest without cloud-init
   * @throws StartRefused CloudInitDataMissing, CloudInitDataUnreadable, CloudInitInvalid
   */
  async make(guest: Guest): Promise<string | undefined> {
    if (guest.spec.machine?.cloudInit === undefined) return undefined;
    return this.put(guest.metadata.name, floppyOf("CIDATA", await this.#files(guest)));
  }

  /** Reads the cloud-init seed disk that the guest was started with. */
  read(name: string): Promise<Buffer | undefined> {
    return this.#options.host.readFile(`${this.#folderOf(name)}/seed.raw`);
  }

  /**
   * Stores a cloud-init seed disk, and returns its path. A live migration's target stores the source host's seed disk,
   * because a rebuilt one could differ.
   */
  async put(name: string, seed: Buffer): Promise<string> {
    const { host } = this.#options;
    const folder = this.#folderOf(name);
    await host.folders.make(SEEDS, 0o755);
    await host.folders.make(folder, 0o700);
    await host.writeFileAtomic(`${folder}/seed.raw`, seed, { mode: 0o600, untilReset: true });
    return `${folder}/seed.raw`;
  }

  async remove(name: string): Promise<void> {
    await this.#options.host.folders.remove(this.#folderOf(name));
  }

  #folderOf(name: string): string {
    return `${SEEDS}/${guestId({ namespace: this.#options.namespace, name })}`;
  }

  /**
   * Builds the cloud-init files. For a guest that has run before, missing or invalid inputs are skipped: cloud-init has
   * already applied them, and a deleted Secret must not block a failover.
   */
  async #files(guest: Guest): Promise<Map<string, Buffer>> {
    const { namespace, events } = this.#options;
    const hasRun = hadDisks(guest) || guest.status?.startTime !== undefined;
    const inputs: { -readonly [Field in keyof SeedInputs]: Buffer } = {};
    let files = seedFiles(guest, namespace, inputs);
    for (const field of FIELDS) {
      const reference = guest.spec.machine?.cloudInit?.[field];
      if (reference === undefined) continue;
      try {
        const value = await this.#read(guest, field, reference);
        files = seedFiles(guest, namespace, { ...inputs, [field]: value });
        inputs[field] = value;
      } catch (error) {
        const { reason, message } = classify(error);
        if (!hasRun) throw error;
        const note = `${message}. The guest has run before, so it starts without its ${field}`;
        events.event({ regarding: guest, type: "Warning", reason, action: "Start", note });
      }
    }
    const userData = hasRun || inputs.userData === undefined ? "" : String(files.get("user-data"));
    for (const note of overriddenFields(userData, guest.spec.machine?.cloudInit ?? {}))
      events.event({ regarding: guest, type: "Warning", reason: "CloudInitOverridden", action: "Start", note });
    return files;
  }

  async #read(guest: Guest, field: string, { secretName, configMapName = "", key }: GuestUserData): Promise<Buffer> {
    const what = secretName === undefined ? `ConfigMap "${configMapName}"` : `Secret "${secretName}"`;
    const about = `cloudInit.${field} of Guest "${guest.metadata.name}"`;
    const values = await this.#valuesOf(secretName, configMapName).catch((error: unknown) => {
      const { reason, message } = classify(error);
      const why =
        reason === "Forbidden" ? "the controllers have not granted it yet; if this lasts, see their log" : message;
      throw new StartRefused("CloudInitDataUnreadable", `${about}: ${what} cannot be read: ${why}`, { cause: error });
    });
    const value = values?.get(key);
    if (value !== undefined) return value;
    const problem = values === undefined ? "does not exist; create it" : `has no key "${key}"; add it`;
    throw new StartRefused("CloudInitDataMissing", `${about}: ${what} ${problem}, or correct the Guest`);
  }

  async #valuesOf(secretName: string | undefined, configMapName: string): Promise<Map<string, Buffer> | undefined> {
    const { secrets, namespace } = this.#options;
    const decoded = (data: Record<string, string> | undefined, encoding: BufferEncoding) =>
      Object.entries(data ?? {}).map(([key, value]) => [key, Buffer.from(value, encoding)] as const);
    if (secretName !== undefined) {
      const secret = await secrets.get(SECRETS, { namespace, name: secretName });
      return secret && new Map(decoded(secret.data, "base64"));
    }
    const map = await secrets.get(CONFIG_MAPS, { namespace, name: configMapName });
    return map && new Map([...decoded(map.data, "utf8"), ...decoded(map.binaryData, "base64")]);
  }
}
