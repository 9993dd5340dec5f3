import type { Guest } from "../../crds/index.ts";
import type { Seeds } from "../cloud-init/index.ts";
import type { Media } from "../guests/index.ts";
import type { Images } from "../images/index.ts";

const RESOLVE_WITHIN_MS = 30_000;
/** A seed may hold secrets. It goes at this many looks in a row without its guest, which is longer than a start takes to be announced. */
const UNUSED_LOOKS = 30;

/** The images, CDs and seed disks of this node's guests. */
export class GuestMedia {
  readonly #images: Images;
  readonly #seeds: Seeds;
  /** For each guest with a seed, at how many looks it had no process. */
  readonly #unused = new Map<string, number>();

  constructor(images: Images, seeds: Seeds) {
    this.#images = images;
    this.#seeds = seeds;
  }

  /** @throws StartRefused while it is not ready */
  image(name: string): Promise<string> {
    return this.#images.resolve(name, AbortSignal.timeout(RESOLVE_WITHIN_MS));
  }

  /** What the guest needs at each start. @throws StartRefused while something is not ready */
  async of(guest: Guest, signal: AbortSignal): Promise<Media> {
    const cds: Record<string, string> = {};
    for (const { name, image } of guest.spec.machine?.cdDrives ?? [])
      cds[name] = await this.#images.resolve(image, signal);
    this.#unused.delete(guest.metadata.name);
    const seed = await this.#seeds.make(guest);
    if (seed === undefined) return { cds };
    this.#unused.set(guest.metadata.name, 0);
    return { cds, seed };
  }

  /** Fetches and removes images, and removes unused seeds. @param running guests that have a process here, or are about to */
  async look(running: ReadonlyMap<string, unknown>, signal: AbortSignal): Promise<void> {
    for (const name of running.keys()) this.#unused.set(name, 0);
    for (const [name, looks] of [...this.#unused]) {
      if (looks < UNUSED_LOOKS) this.#unused.set(name, looks + 1);
      else if (this.#unused.delete(name)) await this.#seeds.remove(name);
    }
    await this.#images.look(signal);
  }

  close(): Promise<void> {
    return this.#images.close();
  }
}
