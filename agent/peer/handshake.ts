/**
 * Negotiates the highest protocol version that two agents share, because they are upgraded one at a time. The client
 * requests the server's versions with a version 1 `ping`. A server that supports only version 1 answers "pong" and
 * closes the connection.
 */
import { QuorateError } from "../../lib/errors.ts";
import { list, number, record } from "../runtime/index.ts";

type WireFormats<D> = readonly (D & { readonly version: number })[];

const helloAnswer = record({ speaks: list(number) });

export function helloOf(known: WireFormats<unknown>) {
  return { version: 1, op: "ping", speaks: known.map(({ version }) => version) } as const;
}

/** The reply to a version negotiation: this agent's protocol versions. Undefined for any other message. */
export function answerToHello(message: unknown, known: WireFormats<unknown>): unknown {
  const hello = helloOf(known);
  const { version, op, speaks } = (message ?? {}) as Partial<Record<keyof typeof hello, unknown>>;
  if (version !== hello.version || op !== hello.op) return undefined;
  return speaks === undefined ? "pong" : { speaks: hello.speaks, stays: true, heartbeat: true };
}

/** Whether the server accepts several requests per connection. Older releases close it after the first. */
export function supportsReuse(answer: unknown): boolean {
  return Object.hasOwn(answer ?? {}, "stays");
}

/** Whether the server sends heartbeats while it works on a request. */
export function sendsHeartbeats(answer: unknown): boolean {
  return Object.hasOwn(answer ?? {}, "heartbeat");
}

/** Whether the server predates version negotiation, in which case it has closed the connection after replying. */
export function isOldAnswer(answer: unknown): boolean {
  return answer === "pong";
}

/**
 * Picks the highest protocol version that both this agent and the server's reply list.
 * @throws QuorateError NoCommonProtocol, naming the side with the older release
 */
export function commonWireFormat<D>(node: string, answer: unknown, known: WireFormats<D>): D {
  const theirs = isOldAnswer(answer) ? [1] : helloAnswer(answer, "hello").speaks;
  const common = known.findLast(({ version }) => theirs.includes(version));
  if (common !== undefined) return common;
  const ours = known.map(({ version }) => version);
  const older = Math.max(...theirs) < Math.max(...ours) ? `node "${node}"` : "this node";
  throw new QuorateError(
    "NoCommonProtocol",
    `node "${node}" speaks version ${theirs.join(", ")} of the transfer protocol, this node version ${ours.join(", ")}: the release on ${older} is the older one. Update its agent. The next run then continues where the copy ends`,
  );
}

/** The codec for a request's protocol version. @throws QuorateError ProtocolError if the version is unsupported */
export function wireFormatOf<D>(message: unknown, known: WireFormats<D>): D {
  const version = typeof message === "object" && message !== null && "version" in message ? message.version : undefined;
  const wireFormat = known.find((each) => each.version === version);
  if (wireFormat !== undefined) return wireFormat;
  throw new QuorateError(
    "ProtocolError",
    `protocol version ${String(version)} is not spoken here (${helloOf(known).speaks.join(", ")}); bring both agents to the same release`,
  );
}
