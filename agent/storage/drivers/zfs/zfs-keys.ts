import { QuorateError } from "../../../../lib/errors.ts";
import type { Properties, Settings, ZfsCli } from "./zfs-cli.ts";

/**
 * Manages the encryption of a storage's volumes. Only `zfs` reads the key file. Each volume is its own encryption root:
 * with an inherited key, a raw receive after a passphrase change would make the volume unreadable (OpenZFS issue
 * 12614).
 */
export class ZfsKeys {
  readonly #zfs: ZfsCli;
  readonly #location: string | undefined;

  /** @param keyFile the absolute host path of the encryption key. Without it, Quorate does not encrypt new volumes */
  constructor(zfs: ZfsCli, keyFile: string | undefined) {
    this.#zfs = zfs;
    this.#location = keyFile === undefined ? undefined : `file://${keyFile}`;
  }

  /**
   * The encryption properties for a new volume below `parent`.
   * @throws QuorateError StorageMissing if the pool cannot encrypt. There is no fallback to plaintext
   */
  async ofNewVolume(parent: string): Promise<Settings> {
    if (this.#location === undefined) return {};
    if ((await this.#zfs.abilities(parent)).includes("Raw"))
      return { encryption: "on", keyformat: "passphrase", keylocation: this.#location };
    throw new QuorateError(
      "StorageMissing",
      `the storage has a keyFile, but the pool of ${parent} cannot encrypt; use ZFS in the kernel, and zpool upgrade`,
    );
  }

  /** Whether the dataset may send and receive raw streams. @param own its properties, if it exists */
  allowRaw(dataset: string, own: Properties | undefined): boolean {
    return this.#location !== undefined && (own === undefined || own.get("encryptionroot")?.value === dataset);
  }

  /** Loads a dataset's encryption key if its properties (`own`) show it unloaded. @throws QuorateError KeyNotLoaded */
  async load(own: Properties | undefined): Promise<void> {
    if (own?.get("keystatus")?.value !== "unavailable") return;
    const root = own.get("encryptionroot")?.value ?? "";
    if (this.#location === undefined)
      throw new QuorateError("KeyNotLoaded", `the key of ${root} is not loaded: zfs load-key ${root}`);
    await this.#zfs.change("load-key", "-L", this.#location, root).catch(async (error: unknown) => {
      // Ignore the error if a concurrent call, for another volume of this encryption root, has loaded the key.
      if ((await this.#zfs.own(root))?.get("keystatus")?.value !== "available") throw error;
    });
  }
}
