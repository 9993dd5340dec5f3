import type { Guest, GuestCDDrive } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { EventRecorder } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import type { Seeds } from "../../guests/cloud-init/index.ts";
import { type GuestWatch, type Media, StartRefused } from "../../guests/drivers/index.ts";
import type { Images } from "../../guests/images/index.ts";

const RESOLVE_WITHIN_MS = 30_000;

export interface MediaParts {
  readonly node: string;
  readonly images: Pick<Images, "close" | "reconcile" | "resolve">;
  readonly seeds: Pick<Seeds, "make" | "put" | "read" | "remove">;
  readonly events: Pick<EventRecorder, "event">;
}

/** Lists the guests that still need their cloud-init seed disk: starting, arriving by live migration, or running. */
interface SeedUsers {
  readonly owner: { busy(): readonly string[] };
  readonly moves?: { incoming(): readonly string[] } | undefined;
  readonly guests: Pick<GuestWatch, "listed">;
}

/** The images, CDs and cloud-init seed disks of this node's guests. */
export class GuestMedia {
  readonly #parts: MediaParts;
  /** Guests that may have a cloud-init seed disk here. It may hold secrets, so it is removed when the guest stops. */
  readonly #seeded = new Set<string>();

  constructor(context: ContextOf<MediaParts>, collaborators: Collaborators<MediaParts>) {
    this.#parts = { ...context, ...collaborators };
  }

  get seeds(): MediaParts["seeds"] {
    return this.#parts.seeds;
  }

  /** The local path of an image. @throws StartRefused while the image is not ready */
  image(name: string, kind?: "Disk" | "Archive"): Promise<string> {
    return this.#parts.images.resolve(name, AbortSignal.timeout(RESOLVE_WITHIN_MS), kind);
  }

  /** Prepares the guest's CDs and cloud-init disk for a start. @throws StartRefused while one is not ready */
  async of(guest: Guest, signal: AbortSignal): Promise<Media> {
    const cds: Record<string, string> = {};
    for (const drive of guest.spec.machine?.cdDrives ?? []) {
      const path = await this.#cd(guest, drive, signal);
      if (path !== undefined) cds[drive.name] = path;
    }
    const seed = await this.#parts.seeds.make(guest);
    if (seed === undefined) return { cds };
    this.#seeded.add(guest.metadata.name);
    return { cds, seed };
  }

  /** Downloads needed images, and removes unused images and the cloud-init disks of stopped guests. */
  async reconcile({ guests, owner, moves }: SeedUsers, signal: AbortSignal): Promise<void> {
    // Guests that are starting, migrating here or running still need their cloud-init disks.
    const active = () => [...owner.busy(), ...(moves?.incoming() ?? []), ...guests.listed().keys()];
    for (const name of active()) this.#seeded.add(name);
    for (const name of [...this.#seeded])
      if (!active().includes(name) && this.#seeded.delete(name)) await this.#parts.seeds.remove(name);
    await this.#parts.images.reconcile(signal);
  }

  close(): Promise<void> {
    return this.#parts.images.close();
  }

  /** The path of a CD's image. Undefined leaves the drive empty, so that a lost image does not block a restart. */
  async #cd(guest: Guest, { name, image }: GuestCDDrive, signal: AbortSignal): Promise<string | undefined> {
    const { node, images, events } = this.#parts;
    if (image === undefined) return undefined;
    try {
      return await images.resolve(image, signal);
    } catch (error) {
      const hadDrive = guest.status?.hardware?.devices.some((device) => device.name === `cd/${name}`) === true;
      const isOnItsWay = error instanceof StartRefused && error.cause === undefined;
      if (!hadDrive || signal.aborted || (isOnItsWay && guest.status?.lastNodeName === node)) throw error;
      const { reason, message } = classify(error);
      const note = `${message}. The guest starts with its CD drive "${name}" empty`;
      events.event({ regarding: guest, type: "Warning", reason, action: "Start", note });
      return undefined;
    }
  }
}
