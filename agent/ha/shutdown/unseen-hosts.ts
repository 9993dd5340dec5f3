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
 * absent one, all hosts were off, and nobody knows how that one ended. Otherwise it matters when it was last heard.
 */
export class HostSightings {
  readonly #context: Pick<NodeContext, "node" | "host" | "clock" | "caches">;
  #known: Sightings | undefined;
  #saved = "";
  #members: readonly string[] = [];
  /** By node: when it was last heard as a member, in milliseconds since the epoch. */
  readonly #heardAt = new Map<string, number>();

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

  /** @param silences the other members of corosync, and how long each has been silent; undefined while it does not run */
  async observe(silences: ReadonlyMap<string, number> | undefined, goesDown: boolean): Promise<void> {
    const members = silences && [...silences.keys()];
    this.#members = members ?? this.#members;
    for (const [node, silentMs] of silences ?? []) this.#heardAt.set(node, this.#context.clock.wallMs() - silentMs);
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
    const absent = this.#others().filter((node) => !this.#members.includes(node));
    if (absent.length === 0) return "{}";
    const sinceBoot = absent.filter((node) => !seen.includes(node));
    return JSON.stringify({
      bootId,
      waitsUntil,
      sinceBoot,
      sinceShutdown: sinceBoot.filter((node) => sinceShutdown.includes(node)),
      heardAt: Object.fromEntries([...this.#heardAt].filter(([node]) => absent.includes(node))),
    } satisfies UnseenHosts);
  }

  #others(): string[] {
    const { caches, node } = this.#context;
    return caches.nodes().flatMap(({ metadata: { name } }) => (name === node ? [] : name));
  }
}
