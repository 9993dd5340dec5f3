import { randomBytes } from "node:crypto";
import type { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { connectByRelay, readBytes, readMessage, sessionKey } from "../../controllers/relay/index.ts";
import { CONSOLE_SESSIONS, type ConsoleSessionSpec, findCondition } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import { ForbiddenError, type KubeClient, type ObjectKey } from "../../lib/kube/index.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";

const POLL_MS = 150;
/** How long to wait for an agent to accept a ConsoleSession. It exceeds the agent's own connect timeout. */
const ANSWER_MS = 20_000;
/** If an agent refuses a ConsoleSession for one of these reasons, a retry may succeed. */
const TRANSIENT_REASONS = ["NetworkUnreachable", "ClusterNotFound", "ConnectionLost"];
const MAX_REPLAY_BYTES = 1024 * 1024;
const ROLES: Partial<Record<SessionRequest["type"], string>> = {
  Upload: "quorate-admin",
  Exec: "quorate-admin",
  Export: "quorate-admin",
  Usage: "quorate-operator",
};

type SessionRequest = Omit<ConsoleSessionSpec, "user" | "publicKey">;

export interface SessionContext {
  readonly client: KubeClient;
  readonly namespace: string;
  readonly clock: Clock;
  /** Aborts the connection to the agent, both while it is being set up and once it is open. */
  readonly signal: AbortSignal;
}

/**
 * Opens a byte stream to a node's agent, as for a console or an upload, by creating a ConsoleSession object. The agent
 * deletes that object when the caller destroys the stream.
 * @throws QuorateError if the connection fails or is refused
 */
export async function openSession(place: SessionContext, request: SessionRequest): Promise<Duplex> {
  return (await openWithReplay(place, request)).tunnel;
}

/** Opens a byte stream to a node's agent. `replayed` is the guest's recent console output, if requested and sent. */
export async function openWithReplay(
  place: SessionContext,
  request: SessionRequest,
): Promise<{ tunnel: Duplex; replayed: Buffer }> {
  const { client, namespace, signal } = place;
  const { publicKey, secretWith } = sessionKey();
  const metadata = { namespace, name: `${request.type.toLowerCase()}-${randomBytes(5).toString("hex")}` };
  const spec = { ...request, user: await client.userName({ signal }), publicKey };
  await client.create(CONSOLE_SESSIONS, { metadata, spec }, AS_PLUGIN).catch((error) => {
    if (!(error instanceof ForbiddenError) || error.reason !== "Forbidden") throw error;
    const role = ROLES[request.type] ?? "quorate-console";
    const remedy = `kubectl create rolebinding NAME -n ${namespace} --clusterrole=${role} --user=${spec.user}`;
    throw new QuorateError("Forbidden", `${error.message}\nAn administrator can allow it: ${remedy}`);
  });
  let tunnel: Duplex | undefined;
  try {
    const { agentKey, relayNamespace } = await answerTo(place, metadata, request.nodeName);
    tunnel = await connectByRelay({ client, relayNamespace, secret: secretWith(agentKey), signal });
    const bytes = await readMessage(tunnel);
    if (bytes > MAX_REPLAY_BYTES)
      throw new QuorateError("ProtocolError", `the agent announces a log of ${bytes} bytes`);
    return { tunnel, replayed: await buffer(readBytes(tunnel, bytes)) };
  } catch (error) {
    tunnel?.destroy();
    // If this deletion fails, the agent or the controllers clean up the ConsoleSession.
    await client.delete(CONSOLE_SESSIONS, metadata).catch(() => {});
    throw error;
  }
}

async function answerTo({ client, clock, signal }: SessionContext, key: ObjectKey, node: string) {
  for (const endMs = clock.elapsedMs() + ANSWER_MS; clock.elapsedMs() < endMs;) {
    await clock.sleep(POLL_MS, signal);
    const session = await client.get(CONSOLE_SESSIONS, key, { signal });
    if (session === undefined) throw new QuorateError("ConnectionLost", `ConsoleSession "${key.name}" was deleted`);
    const { publicKey: agentKey, relayNamespace } = session.status ?? {};
    if (agentKey !== undefined && relayNamespace !== undefined) return { agentKey, relayNamespace };
    const { reason, message } = findCondition(session, "Ready") ?? {};
    if (reason !== undefined)
      throw new QuorateError(
        { class: TRANSIENT_REASONS.includes(reason) ? "transient" : "environment", reason },
        `the agent of node "${node}": ${message}`,
      );
  }
  throw new QuorateError(
    "NoAnswer",
    `the agent of node "${node}" does not answer; check that it runs, and in this release: kubectl quorate status -n ${key.namespace}`,
  );
}
