import { QuorateError } from "../../../lib/errors.ts";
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
} from "../../runtime/index.ts";
import { ANY_NODE, checkedLabel, checkedUid, isVersionId } from "../../storage/index.ts";

const versionId = textThat(isVersionId);
const uid = textThat((value) => checkedUid(value) === value);
const label = (what: string) => textThat((value) => checkedLabel(what, value) === value);
/** They become the value of a property, joined by commas. */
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
const versionRef = record({ id: versionId, name: text });
const mark = record({ node, id: optional(versionId), also: optional(only(true)) });

const stamp = record({
  run: number,
  sequence: number,
  final: optional(only(true)),
  dataTime: text,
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
    /** Announces a stream: its last version and its base. Without a base, the whole volume is sent. */
    stream: record({
      to: versionId,
      from: optional(versionId),
      /** Of its last version. Told only to a peer, which stores it under its own vmid. */
      name: optional(text),
      resumes: optional(only(true)),
      removesEmpty: optional(only(true)),
    }),
    marks: optional(list(mark)),
    stamp: optional(stamp),
    /**
     * Asks to send it in the clear: see `plain-streams.ts`. An older agent does not know this, and takes it over TLS.
     */
    bare: optional(only(true)),
    /** Offers to compress it: see `compression.ts`. */
    zstd: optional(only(true)),
    /** The sender heeds `upTo` of a `Report`. */
    paced: optional(only(true)),
  }),
  /** The copy's newest version still has all data. Sent only to agents that describe versions with their stamps. */
  confirm: record({ job: text, volume, snapshot: versionRef, stamp }),
  discard: record({ job: text, volume, versions: list(versionRef) }),
  "roll-back": record({ job: text, volume, to: versionRef }),
  /** With `unlessDuplicates`, see `ReplicationTarget.branchOff`. Earlier releases ignore it. */
  "branch-off": record({ job: text, volume, to: versionRef, unlessDuplicates: optional(boolean) }),
  "set-aside": record({ job: text, volume }),
  remove: record({ job: text, volume }),
};

const version = record({
  id: versionId,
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
  versions: list(version),
  incarnation: optional(text),
  guest: optional(text),
  replicaOf: optional(text),
  tookOverAt: optional(number),
  referencedBytes: optional(number),
  encrypted: optional(only(true)),
  writtenBytes: optional(number),
  abilities: optional(list(text)),
  partial: optional(record({ from: optional(versionId), to: versionId, token: text })),
});

/** The results of the requests. */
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

/** What a receiver says while a stream runs. */
const report = record({
  /** See `compression.ts`. */
  waits: optional(boolean),
  /** So many bytes of a stream in the clear have come. */
  bytes: optional(number),
  /**
   * The sender is to wait when it has sent so many bytes. Reading slowly is not enough: TCP's buffers take megabytes of
   * each stream.
   */
  upTo: optional(number),
});
export type Report = Of<typeof report>;

/** Undefined: the message is the answer to the request. */
export function reportIn(value: unknown): Report | undefined {
  return Object.hasOwn(value ?? {}, "ok") ? undefined : report(value, "report");
}

/** So begins the error of a receiver that has no reason of its own. */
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

/** Parses the peer's answer to this request. @throws the peer's error, as if it had happened here */
export function parseResult<Op extends Operation>(op: Op, value: unknown): Result<Op> {
  return (RESULTS[op] as Schema<Result<Op>>)(value, "result");
}
