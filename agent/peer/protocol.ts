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
import { ANY_NODE, checkedLabel, checkedUid, isSnapshotId } from "../storage/drivers/index.ts";

const snapshotId = textThat(isSnapshotId);
const uid = textThat((value) => checkedUid(value) === value);
const label = (what: string) => textThat((value) => checkedLabel(what, value) === value);
/** Node names are checked strictly, because they are stored in a comma-separated storage property. */
const node = textThat((value) => value === ANY_NODE || /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(value));

/**
 * How agents name a volume to each other: by the uid of its Guest object and its name in the guest's spec. Each storage
 * chooses its own names on the disk. Only version 1 uses `vmid`, because it does not always know the uid.
 */
const volume = record({
  guest: optional(uid),
  vmid: optional(number),
  volume: label("volume name"),
  storage: label("storage name"),
});
const snapshotRef = record({ id: snapshotId, name: text });
const mark = record({ node, id: optional(snapshotId), also: optional(only(true)) });

const stamp = record({
  run: number,
  sequence: number,
  final: optional(only(true)),
  dataTime: text,
  sourceDataTime: optional(text),
  epoch: optional(number),
  volumes: optional(number),
});

const operation = record({ op: text });

/** A connection carries one request at a time, and ends after one that failed. */
const REQUESTS = {
  /** With `recent`, see `ReplicationTarget.describe`. Earlier releases ignore it. */
  describe: record({ volumes: list(volume), recent: optional(only(true)) }),
  receive: record({
    job: text,
    volume,
    /** The ids of the stream's snapshot and of its base. Without a base, the whole volume is sent. */
    stream: record({
      to: snapshotId,
      from: optional(snapshotId),
      /** The snapshot's name. Sent only to a peer site, which stores it under its own vmid. */
      name: optional(text),
      resumes: optional(only(true)),
      removesEmpty: optional(only(true)),
    }),
    marks: optional(list(mark)),
    stamp: optional(stamp),
    /** Requests an unencrypted stream: see `plain-streams.ts`. Older agents ignore this, and receive over TLS. */
    bare: optional(only(true)),
    /** The sender can compress the stream: see `compression.ts`. */
    zstd: optional(only(true)),
    /** The sender supports flow control by `Report.upTo`. */
    paced: optional(only(true)),
  }),
  /** Declares the copy's newest snapshot still current. Sent only to agents whose `describe` returns stamps. */
  confirm: record({ job: text, volume, snapshot: snapshotRef, stamp }),
  discard: record({ job: text, volume, versions: list(snapshotRef) }),
  "roll-back": record({ job: text, volume, to: snapshotRef }),
  /** With `unlessDuplicates`, see `ReplicationTarget.rollBackWithRecoveryPoint`. Earlier releases ignore it. */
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
});
const state = record({
  exists: boolean,
  versions: list(snapshot),
  incarnation: optional(text),
  guest: optional(text),
  replicaOf: optional(text),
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

/** Feedback from the receiver during a stream. */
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

/** Parses a request from a peer. All names are checked here. The server looks up the storage. */
export function parseRequest(value: unknown): Request {
  const { op } = operation(value, "request");
  if (!Object.hasOwn(REQUESTS, op)) throw new QuorateError("ProtocolError", `unknown op ${JSON.stringify(op)}`);
  return { op, ...REQUESTS[op as Operation](value, "request") } as Request;
}

/** Validates the result of a request against the schema of its operation. */
export function parseResult<Op extends Operation>(op: Op, value: unknown): Result<Op> {
  return (RESULTS[op] as Schema<Result<Op>>)(value, "result");
}
