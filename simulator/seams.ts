/** The places where a planted defect can change what a part of the simulated cluster reads or writes. */
import type { Host } from "../agent/host/index.ts";
import type { KeeperTransport, QuorumState } from "../agent/keeper/index.ts";
import type { NodeParts, PartsOptions } from "../agent/node-parts.ts";
import type { ReplicationTarget } from "../agent/replication/jobs/index.ts";
import type { KubeApi, KubeObject, ObjectKey, ResourceType, WatchEvent } from "../lib/kube/index.ts";

type NodeCaches = NodeParts["caches"];

export interface Seams {
  /** What the controllers ask of the API server. */
  readonly controllers?: (client: KubeApi) => KubeApi;
  /** What a process of the controllers takes its chance from. */
  readonly randomBytes?: () => (size: number) => Buffer;
  /** What the agent of a node asks of the API server. */
  readonly agent?: (client: KubeApi, node: string) => KubeApi;
  /** What an agent has its parts made of, once the caches are there: its guests are started by it. */
  readonly starts?: (options: PartsOptions, caches: NodeCaches) => PartsOptions;
  /** What the agent of `source` hears of another node's copies. */
  readonly target?: (target: ReplicationTarget, source: string) => ReplicationTarget;
  /** The files and commands of a host, as its agent has them. */
  readonly host?: (host: Host) => Host;
  /** Replaces the answers of an agent's ledger. */
  readonly ledger?: (ledger: NodeParts["ledger"]) => void;
  /** What an agent hears of its keeper. */
  readonly keeperLine?: (line: KeeperTransport) => KeeperTransport;
  /** What a keeper hears of corosync. */
  readonly corosync?: (word: QuorumState, node: string) => QuorumState;
  /** The end of a keeper closes the watchdog as if that were in order. */
  readonly keeperCloses?: boolean;
  /** Controllers choose a leader for each namespace that they are installed in. */
  readonly electsAtHome?: boolean;
  /** Watchdogs fire so many times later than they say [1]. */
  readonly watchdogSlowness?: number;
}

/** A host whose files under `prefix` have another content, or none. */
export function readsAs(prefix: string, change: (text: string) => string | undefined): NonNullable<Seams["host"]> {
  return (host) => {
    const readFile = async (path: string) => {
      const content = await host.readFile(path);
      if (content === undefined || !path.startsWith(prefix)) return content;
      const text = change(content.toString());
      return text === undefined ? undefined : Buffer.from(text);
    };
    return new Proxy(host, {
      get: (target, name) => {
        const value: unknown = name === "readFile" ? readFile : Reflect.get(target, name, target);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  };
}

export interface Through {
  /** How an object that is read looks; undefined: as if there were none. */
  readonly see?: (
    type: ResourceType,
    object: KubeObject,
    how: "get" | "list" | "watch" | "write",
  ) => KubeObject | undefined;
  /** What is read where there is none. */
  readonly missing?: (type: ResourceType, key: ObjectKey) => KubeObject | undefined;
  /** How one that is written arrives; undefined: it does not, and seems to. */
  readonly write?: (
    type: ResourceType,
    object: KubeObject,
    verb: "replace" | "apply" | "applyStatus",
  ) => KubeObject | undefined;
}

/** A client whose answers and writes are not what they should be. */
export function through(
  client: KubeApi,
  { see = (_, object) => object, missing = () => undefined, write = (_, object) => object }: Through,
): KubeApi {
  const writes =
    (verb: "replace" | "apply" | "applyStatus") => async (type: ResourceType, object: KubeObject, how: never) => {
      const sent = write(type, object, verb);
      const answer =
        sent === undefined
          ? object
          : await (client[verb] as (...given: unknown[]) => Promise<KubeObject>)(type, sent, how);
      return see(type, answer, "write") ?? answer;
    };
  async function* watch(type: ResourceType, how: Parameters<KubeApi["watch"]>[1]) {
    for await (const event of client.watch(type, how) as AsyncIterable<WatchEvent<KubeObject>>) {
      const object = event.type === "BOOKMARK" ? undefined : see(type, event.object, "watch");
      if (object === undefined) continue;
      yield { ...event, object };
    }
  }
  const changed = {
    get: async (type: ResourceType, key: ObjectKey, how: never) => {
      const object = await client.get(type, key, how);
      return object === undefined ? missing(type, key) : see(type, object, "get");
    },
    list: async (type: ResourceType, how: never) => {
      const { items, resourceVersion } = await client.list(type, how);
      return { items: items.flatMap((object) => see(type, object, "list") ?? []), resourceVersion };
    },
    replace: writes("replace"),
    apply: writes("apply"),
    applyStatus: writes("applyStatus"),
    watch,
  };
  return new Proxy(client, {
    get: (target, name) => (name in changed ? changed[name as keyof typeof changed] : Reflect.get(target, name)),
  });
}
