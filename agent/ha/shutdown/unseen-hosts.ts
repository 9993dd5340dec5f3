import type { UnseenHosts } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import { list, number, type Of, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import { PEERS_WITHIN_MS } from "./cluster/startup.ts";

const SCHEMA = record({
  bootId: text,
  /** On the monotonic clock of that boot. */
  waitsUntil: number,
  /** The other nodes that have been members during that boot. */
  seen: list(text),
  /** The other nodes that have not been members since this host was last shut down in order. */
  sinceShutdown: list(text),
});
type Sightings = Of<typeof SCHEMA>;

const FILE = new StateFile<Sightings>(SCHEMA, { use: undefined });

/**
 * Remembers which hosts this one has seen since its boot and since its last shutdown. If no running host has seen an
 * absent one, all hosts were off, and nobody knows how that one ended.
 */
export class HostSightings {
  readonly #context: Pick<NodeContext, "node" | "host" | "clock" | "caches">;
  #known: Sightings | undefined;
  #saved = "";

  constructor(context: Pick<NodeContext, "node" | "host" | "clock" | "caches">) {
    this.#context = context;
  }

  async load(bootId: string): Promise<void> {
    const { host, clock } = this.#context;
    const stored = await FILE.read(host, PATHS.seenHosts).catch(() => undefined);
    // Without the file the host is new to the cluster, and has no reason to wait.
    const waitsUntil = stored === undefined ? 0 : Math.round(clock.elapsedMs() + PEERS_WITHIN_MS);
    const sinceShutdown = stored?.sinceShutdown ?? [];
    this.#known = stored?.bootId === bootId ? stored : { bootId, waitsUntil, seen: [], sinceShutdown };
  }

  /** @param members the other members of corosync; undefined while it does not run */
  async observe(members: readonly string[] | undefined, goesDown: boolean): Promise<void> {
    const known = this.#known;
    // A host that has never joined stays unchanged.
    if (known === undefined || (members === undefined && known.waitsUntil === 0 && this.#saved === "")) return;
    const seen = [...new Set([...known.seen, ...(members ?? [])])];
    const sinceShutdown = goesDown ? this.#others() : known.sinceShutdown.filter((node) => !members?.includes(node));
    this.#known = { ...known, seen, sinceShutdown };
    const text = JSON.stringify(this.#known);
    if (text !== this.#saved) await FILE.write(this.#context.host, PATHS.seenHosts, this.#known);
    this.#saved = text;
  }

  /** The value of `UNSEEN_ANNOTATION`. */
  report(): string {
    const { bootId = "", waitsUntil = 0, seen = [], sinceShutdown = [] } = this.#known ?? {};
    const sinceBoot = this.#others().filter((node) => !seen.includes(node));
    if (sinceBoot.length === 0) return "{}";
    const missed = sinceBoot.filter((node) => sinceShutdown.includes(node));
    return JSON.stringify({ bootId, waitsUntil, sinceBoot, sinceShutdown: missed } satisfies UnseenHosts);
  }

  #others(): string[] {
    const { caches, node } = this.#context;
    return caches.nodes().flatMap(({ metadata: { name } }) => (name === node ? [] : name));
  }
}
