/** The version of the protocol between the agents of a cluster. Each request states it. */
import { QuorateError } from "../../lib/errors.ts";

export const VERSION = 2;

/** The reply to the hello with which an agent of 0.3.0 opens a connection. Undefined for any other message. */
export function answerToHello(message: unknown): unknown {
  const { version, op } = (message ?? {}) as Record<string, unknown>;
  return version === 1 && op === "ping" ? { speaks: [VERSION], stays: true, heartbeat: true } : undefined;
}

/** @throws QuorateError ProtocolError unless the request has this agent's version */
export function requireVersion(message: unknown): void {
  const { version } = (message ?? {}) as Record<string, unknown>;
  if (version === VERSION) return;
  throw new QuorateError(
    "ProtocolError",
    `protocol version ${String(version)} is not spoken here (${VERSION}); bring both agents to the same release`,
  );
}
