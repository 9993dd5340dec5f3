import { CONSOLE_SESSIONS, type ConsoleSession, SESSION_LIMIT_MS } from "../../crds/index.ts";
import { type KubeApi, remove } from "../../lib/kube/index.ts";
import { apart, type CacheSnapshot, type Controller, type Moment, type Plan } from "../runtime/index.ts";

/** How often ConsoleSessions are listed for cleanup. They are few and it is not urgent, so they are not watched. */
const REQUEUE_MS = 120_000;

interface Facts {
  readonly sessions: readonly ConsoleSession[];
}

/** When each ConsoleSession was first seen, by uid, on the monotonic clock. */
type FirstSeenTimes = ReadonlyMap<string, number>;

/** Deletes ConsoleSessions that no live agent serves, or that are older than `SESSION_LIMIT_MS`. */
export function consoleController(client: Pick<KubeApi, "list">): Controller<FirstSeenTimes, Facts> {
  return {
    name: "console",
    reads: { clusters: (cluster) => cluster?.metadata.uid ?? "" },
    gather: { sessions: async ({ namespace }) => (await client.list(CONSOLE_SESSIONS, { namespace })).items },
    plan: planCleanUp,
  };
}

export function planCleanUp(
  { clusters, agents }: Pick<CacheSnapshot, "clusters" | "agents">,
  before: FirstSeenTimes | undefined,
  { elapsedMs }: Pick<Moment, "elapsedMs">,
  { sessions }: Partial<Facts>,
): Plan<FirstSeenTimes, Facts> {
  if (sessions === undefined) return { needs: ["sessions"] };
  const seen = new Map(sessions.map(({ metadata: { uid = "" } }) => [uid, before?.get(uid) ?? elapsedMs]));
  const isOver = ({ metadata: { uid = "" }, spec, status }: ConsoleSession) => {
    const isServed = status?.publicKey !== undefined && agents().get(spec.nodeName)?.liveness.state === "Alive";
    return elapsedMs - (seen.get(uid) ?? elapsedMs) >= (isServed ? SESSION_LIMIT_MS : REQUEUE_MS / 2);
  };
  const work = apart(...sessions.filter(isOver).map((session) => remove(CONSOLE_SESSIONS, session)));
  return clusters.length + sessions.length === 0 ? { work } : { work, memory: seen, requeueAfterMs: REQUEUE_MS };
}
