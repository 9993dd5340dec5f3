/** Hooks for injecting deliberate bugs: each alters what a component of the simulated cluster reads or writes. */

import type { NodeCaches } from "../agent/caches.ts";
import type { Host } from "../agent/host/index.ts";
import type { HostParts } from "../agent/host-parts.ts";
import type { KeeperTransport, QuorumState } from "../agent/keeper/index.ts";
import type { GuestOwner } from "../agent/operations/owner/index.ts";
import type { ReplicationTarget } from "../agent/replication/jobs/index.ts";
import type { KubeApi, KubeObject, ObjectKey, ResourceType, WatchEvent } from "../lib/kube/index.ts";

export interface Seams {
  /** Wraps the controllers' API client. */
  readonly controllers?: (client: KubeApi) => KubeApi;
  /** Creates the source of randomness for a controllers process. */
  readonly randomBytes?: () => (size: number) => Buffer;
  /** Wraps the API client of a node's agent. */
  readonly agent?: (client: KubeApi, node: string) => KubeApi;
  /** Patches how an agent starts its guests. */
  readonly starts?: (owner: GuestOwner, caches: NodeCaches) => void;
  /** Wraps a replication target of the agent on `source`. */
  readonly target?: (target: ReplicationTarget, source: string) => ReplicationTarget;
  /** Wraps an agent's access to its host's files and commands. */
  readonly host?: (host: Host) => Host;
  /** Patches an agent's ledger: its local record of guest runs and mirrors, by which it detects an etcd restore. */
  readonly ledger?: (ledger: HostParts["ledger"]) => void;
  /** Wraps an agent's connection to its keeper. */
  readonly keeperLine?: (line: KeeperTransport) => KeeperTransport;
  /** Changes the quorum state that a keeper reads from corosync. */
  readonly corosync?: (quorum: QuorumState, node: string) => QuorumState;
  /** Injected bug: a keeper that dies disarms the watchdog. */
  readonly keeperCloses?: boolean;
  /** Injected bug: each installation of the controllers elects its own leader, so that two lead at once. */
  readonly electsAtHome?: boolean;
  /** The factor by which watchdogs fire later than their timeout. Defaults to 1. */
  readonly watchdogSlowness?: number;
}

/** Wraps a host so that reads of files under `prefix` pass through `change`. Undefined makes a file seem missing. */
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
  /** Transforms each object that the API client returns. Returning undefined hides the object from the caller. */
  readonly see?: (
    type: ResourceType,
    object: KubeObject,
    how: "get" | "list" | "watch" | "write",
  ) => KubeObject | undefined;
  /** Supplies an object when a `get` finds none. */
  readonly missing?: (type: ResourceType, key: ObjectKey) => KubeObject | undefined;
  /** Transforms each object that is written. Undefined drops the write, which still appears to succeed. */
  readonly write?: (
    type: ResourceType,
    object: KubeObject,
    verb: "replace" | "apply" | "applyStatus",
  ) => KubeObject | undefined;
}

/** Wraps a client so that its reads and writes pass through the given transformations. */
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
