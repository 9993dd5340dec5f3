import { QuorateError } from "../../lib/errors.ts";
import {
  boolean,
  list,
  number,
  type Of,
  only,
  optional,
  record,
  type Schema,
  text,
  textThat,
} from "../runtime/index.ts";
import { ANY_NODE, checkedLabel, checkedUid, isSnapshotId, type Stamp } from "../storage/drivers/index.ts";

const snapshotId = textThat(isSnapshotId);
const uid = textThat((value) => checkedUid(value) === value);
const label = (what: string) => textThat((value) => checkedLabel(what, value) === value);
/** The schema of a node name. It is strict, because the receiver stores such names in a comma-separated list. */
const node = textThat((value) => value === ANY_NODE || /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(value));

/** Identifies a volume between agents, by its Guest's uid and its name in the Guest's spec. */
const volume = record({
  guest: optional(uid),
  volume: label("volume name"),
  storage: label("storage name"),
});
const snapshotRef = record({ id: snapshotId, name: text });
const mark = record({ node, id: optional(snapshotId), also: optional(only(true)) });

/** A schema drops the fields that it does not list, so this one must list all. */
const stamp = record({
  run: number,
  sequence: number,
  final: optional(only(true)),
  interim: optional(only(true)),
  dataTime: text,
  sourceDataTime: optional(text),
  ancestry: optional(text),
  epoch: optional(number),
  volumes: optional(number),
  volumeNames: optional(list(text) as Schema<string[]>),
  sessionId: optional(text),
  includedSessionIds: optional(list(text) as Schema<string[]>),
} satisfies Record<keyof Stamp, unknown>);

const operation = record({ op: text });

/** The schemas of replication requests between agents. Requests are sequential; a failed one ends the connection. */
const REQUESTS = {
  /** Asks for the volumes' snapshots and state. `recent` allows a cached answer after a receive. */
  describe: record({ volumes: list(volume), recent: optional(only(true)) }),
  receive: record({
    job: text,
    volume,
    /** The ids of the stream's snapshot and of its base. Without a base, the whole volume is sent. */
    stream: record({
      to: snapshotId,
      from: optional(snapshotId),
      /**
       * The snapshot's name at the sender. Only mirrors set it. The name contains the guest's vmid, which the receiving
       * site replaces with its own vmid for that guest.
       */
      name: optional(text),
      resumes: optional(only(true)),
      removesEmpty: optional(only(true)),
    }),
    marks: optional(list(mark)),
    stamp: optional(stamp),
    /** Requests an unencrypted stream: see `plain-streams.ts`. */
    bare: optional(only(true)),
    /** The sender can compress the stream: see `compression.ts`. */
    zstd: optional(only(true)),
    /** The sender supports flow control: it pauses at the byte count that the receiver reports in `upTo`. */
    paced: optional(only(true)),
  }),
  /** Marks a copy as still current, because the guest has written nothing. */
  confirm: record({ job: text, volume, snapshot: snapshotRef, stamp }),
  discard: record({ job: text, volume, versions: list(snapshotRef) }),
  "roll-back": record({ job: text, volume, to: snapshotRef }),
  /**
   * Rolls a copy back to the snapshot `to`, and keeps the newer data as a recovery point. With `unlessDuplicates`,
   * newer snapshots of identical content are just destroyed.
   */
  "branch-off": record({ job: text, volume, to: snapshotRef, unlessDuplicates: optional(boolean) }),
  "set-aside": record({ job: text, volume }),
  remove: record({ job: text, volume }),
};

const snapshot = record({
  id: snapshotId,
  order: number,
  name: text,
  job: optional(text),
  createdAt: number,
  holds: number,
  newestOn: optional(list(text)),
  stamp: optional(stamp),
  writtenBytes: optional(number),
});
const state = record({
  exists: boolean,
  versions: list(snapshot),
  incarnation: optional(text),
  guest: optional(text),
  replicaOf: optional(text),
  stamp: optional(stamp),
  tookOverAt: optional(number),
  referencedBytes: optional(number),
  encrypted: optional(only(true)),
  writtenBytes: optional(number),
  abilities: optional(list(text)),
  partial: optional(record({ from: optional(snapshotId), to: snapshotId, token: text })),
});

const RESULTS = {
  describe: list(state),
  receive: number,
  confirm: record({}),
  discard: record({ kept: list(text) }),
  "roll-back": record({}),
  "branch-off": record({ kept: text }),
  "set-aside": record({ kept: text }),
  remove: record({}),
};

/** The message that an agent sends back to the sender while it receives a volume's stream. */
const report = record({
  /** Whether the receiver is waiting for the network, so that compression would help: see `compression.ts`. */
  waits: optional(boolean),
  /** The bytes of an unencrypted stream received so far. */
  bytes: optional(number),
  /**
   * Flow control: the sender must pause at this byte count. Reading slowly is not enough, because TCP buffers megabytes
   * of each stream.
   */
  upTo: optional(number),
});
export type Report = Of<typeof report>;

/** Parses the receiver's feedback. Undefined if the message is the final answer to the request. */
export function reportIn(value: unknown): Report | undefined {
  return Object.hasOwn(value ?? {}, "ok") ? undefined : report(value, "report");
}

/** The prefix of a receiver's error message when the failure was the sender's. */
export const SENDER_GAVE_UP = "the sender gave up";

export type Operation = keyof typeof REQUESTS;
export type Request = {
  [Op in Operation]: { readonly op: Op } & Of<(typeof REQUESTS)[Op]>;
}[Operation];
export type Result<Op extends Operation = Operation> = Of<(typeof RESULTS)[Op]>;
export type WireVolume = Of<typeof volume>;

/** Parses another agent's request, and validates the syntax of its names. Whether they exist is checked later. */
export function parseRequest(value: unknown): Request {
  const { op } = operation(value, "request");
  if (!Object.hasOwn(REQUESTS, op)) throw new QuorateError("ProtocolError", `unknown op ${JSON.stringify(op)}`);
  return { op, ...REQUESTS[op as Operation](value, "request") } as Request;
}

/** Validates the result of a request against the schema of its operation. */
export function parseResult<Op extends Operation>(op: Op, value: unknown): Result<Op> {
  return (RESULTS[op] as Schema<Result<Op>>)(value, "result");
}
