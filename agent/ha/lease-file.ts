import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import type { LeasePast } from "./step/index.ts";

const FILE = "/run/quorate/lease.json";

/** Keeps what this boot of the host knows of its node's Lease. A restarted agent finds it there, and a reset of the host deletes it. */
export class LeaseFile {
  readonly #host: Host;
  readonly #lease: string;

  constructor(host: Host, namespace: string, lease: string) {
    this.#host = host;
    this.#lease = `${namespace}/${lease}`;
  }

  /** @returns undefined where this boot knows nothing of this Lease. @throws QuorateError LeaseFileUnreadable */
  async read(bootId: string): Promise<LeasePast | undefined> {
    const text = (await this.#host.readFile(FILE, { maxBytes: 64 * 1024 }))?.toString();
    if (text === undefined) return undefined;
    const kept = parse(text);
    if (kept.bootId !== bootId || kept.lease !== this.#lease) return undefined;
    const { epoch, beat, lost } = kept;
    return { epoch, beat, ...(lost === undefined ? {} : { lost }) };
  }

  /** @throws what the host's file system says */
  async write(bootId: string, past: LeasePast): Promise<void> {
    const text = JSON.stringify({ bootId, lease: this.#lease, ...past });
    await this.#host.writeFileAtomic(FILE, text, { mode: 0o600, untilReset: true });
  }
}

interface Kept extends LeasePast {
  readonly bootId: string;
  readonly lease: string;
}

function parse(text: string): Kept {
  let value: Partial<Record<keyof Kept, unknown>> | null = null;
  try {
    value = JSON.parse(text);
  } catch {
    // Said below.
  }
  const { bootId, lease, epoch, beat, lost } = value ?? {};
  const isWhole =
    typeof bootId === "string" &&
    typeof lease === "string" &&
    typeof epoch === "number" &&
    typeof beat === "number" &&
    (lost === undefined || typeof lost === "string");
  if (!isWhole)
    throw new QuorateError(
      "LeaseFileUnreadable",
      `${FILE} on this host makes no sense, so whether this boot was fenced is not known; nothing starts here until the host was restarted, or somebody who knows that it was not fenced removes the file`,
    );
  return { bootId, lease, epoch, beat, ...(lost === undefined ? {} : { lost }) };
}
