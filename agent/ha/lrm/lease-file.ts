import type { Host } from "../../host/index.ts";
import { number, optional, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { LeaseHistory } from "./step/index.ts";

const LEASE = new StateFile<LeaseHistory & { readonly bootId: string; readonly lease: string }>(
  record({ bootId: text, lease: text, epoch: number, beat: number, lost: optional(text) }),
  {
    reason: "LeaseFileUnreadable",
    remedy:
      "No guest starts here, because this boot may have been fenced. Reboot the host, or remove the file if you know that it was not fenced",
  },
);

/** Stores the agent's last write to its Lease, in a file that survives an agent restart, but not a reboot. */
export class LeaseFile {
  readonly #host: Host;
  readonly #lease: string;

  constructor(host: Host, namespace: string, lease: string) {
    this.#host = host;
    this.#lease = `${namespace}/${lease}`;
  }

  /** Reads the agent's last Lease write; undefined if there was none since boot. @throws LeaseFileUnreadable */
  async read(bootId: string): Promise<LeaseHistory | undefined> {
    const kept = await LEASE.read(this.#host, PATHS.lease);
    if (kept?.bootId !== bootId || kept.lease !== this.#lease) return undefined;
    const { epoch, beat, lost } = kept;
    return { epoch, beat, ...(lost === undefined ? {} : { lost }) };
  }

  async write(bootId: string, past: LeaseHistory): Promise<void> {
    await LEASE.write(this.#host, PATHS.lease, { bootId, lease: this.#lease, ...past });
  }
}
