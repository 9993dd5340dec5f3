import { QuorateError } from "../../lib/errors.ts";
import { boolean, list, number, type Of, optional, record, text } from "../runtime/index.ts";
import { jobOfSnapshot, type VolumeState } from "../storage/drivers/index.ts";
import type { Request, Result, WireVolume } from "./protocol.ts";
import type { WireFormat } from "./wire-format.ts";

/**
 * Version 1 of the protocol between agents, which names volumes by vmid and uses ZFS's field names. It keeps
 * replication and migration working while older agents are upgraded. Delete it, with its entry in `wire-formats.ts`,
 * once all supported releases have a later version.
 */
export const VERSION_1: WireFormat = { version: 1, readRequest, writeRequest, readResult, writeResult };

const operation = record({ op: text });
const volume = record({ vmid: number, volume: text, storage: text });
const snapshot = record({ name: text, guid: text });
const mark = record({ node: text, guid: optional(text), also: optional(boolean) });

const REQUESTS = {
  "list-snapshots": record({ volumes: list(volume) }),
  receive: record({
    job: text,
    volume,
    toGuid: text,
    fromGuid: optional(text),
    marks: optional(list(mark)),
    guest: optional(text),
  }),
  "destroy-snapshots": record({ job: text, volume, snapshots: list(snapshot) }),
  "roll-back": record({ job: text, volume, snapshot }),
  "branch-off": record({ job: text, volume, snapshot }),
  "destroy-replica": record({ job: text, volume }),
};

const state = record({
  exists: boolean,
  snapshots: list(
    record({
      name: text,
      guid: text,
      createTxg: number,
      createdAt: number,
      holds: number,
      newestOn: optional(list(text)),
    }),
  ),
  guid: optional(text),
  guest: optional(text),
  replicaOf: optional(text),
  tookOverTxg: optional(number),
  referencedBytes: optional(number),
  encrypted: optional(boolean),
  writtenBytes: optional(number),
});
const states = list(state);

function readRequest(message: unknown): unknown {
  const { op } = operation(message, "request");
  const refOf = ({ name, guid }: Of<typeof snapshot>) => ({ name, id: guid });
  switch (op) {
    case "list-snapshots":
      return { op: "describe", ...REQUESTS[op](message, "request") };
    case "receive": {
      const { job, volume, toGuid: to, fromGuid: from, marks, guest } = REQUESTS[op](message, "request");
      const decoded = marks?.map(({ node, guid, also }) => ({ node, id: guid, ...(also === true ? { also } : {}) }));
      return { op, job, volume: { ...volume, guest }, stream: { to, from }, marks: decoded };
    }
    case "destroy-snapshots": {
      const { snapshots, ...rest } = REQUESTS[op](message, "request");
      return { op: "discard", ...rest, versions: snapshots.map(refOf) };
    }
    case "roll-back":
    case "branch-off": {
      const { snapshot, ...rest } = REQUESTS[op](message, "request");
      return { op, ...rest, to: refOf(snapshot) };
    }
    case "destroy-replica":
      return { op: "remove", ...REQUESTS[op](message, "request") };
    default:
      return { op };
  }
}

function writeRequest(request: Request): object {
  const named = ({ vmid, volume, storage }: WireVolume) => ({ vmid, volume, storage });
  const refOf = ({ name, id }: { name: string; id: string }) => ({ name, guid: id });
  // Protocol version 1 requires a job id in `list-snapshots`, but accepts any id with the guest's vmid.
  if (request.op === "describe")
    return { op: "list-snapshots", job: `${request.volumes[0]?.vmid ?? 1}-0`, volumes: request.volumes.map(named) };
  const common = { job: request.job, volume: named(request.volume) };
  switch (request.op) {
    case "receive": {
      const { stream, marks, volume } = request;
      const encoded = marks?.map(({ node, id, also }) => ({ node, guid: id, also }));
      return {
        op: "receive",
        ...common,
        toGuid: stream.to,
        fromGuid: stream.from,
        marks: encoded,
        guest: volume.guest,
      };
    }
    case "discard":
      return { op: "destroy-snapshots", ...common, snapshots: request.versions.map(refOf) };
    case "roll-back":
    case "branch-off":
      return { op: request.op, ...common, snapshot: refOf(request.to) };
    case "set-aside":
      return { op: request.op, ...common };
    case "remove":
      return { op: "destroy-replica", ...common };
    case "confirm":
      throw new QuorateError("ProtocolError", "version 1 of the transfer protocol has no confirmations");
  }
}

function readResult(request: Request, result: unknown): unknown {
  if (request.op === "roll-back" || request.op === "remove") return {};
  if (request.op !== "describe") return result;
  return states(result, "result").map(({ snapshots, guid, tookOverTxg, encrypted, ...rest }, index) => {
    const { vmid = 0, volume = "" } = request.volumes[index] ?? {};
    const versions = snapshots.map(({ guid: id, createTxg, ...of }) => ({
      ...of,
      id,
      order: createTxg,
      job: jobOfSnapshot({ vmid, volume }, of.name),
    }));
    const isEncrypted = encrypted === true ? { encrypted } : {};
    return { ...rest, versions, incarnation: guid, tookOverAt: tookOverTxg, ...isEncrypted };
  });
}

function writeResult(request: Request, result: Result): unknown {
  if (request.op !== "describe") return result;
  return (result as readonly Omit<VolumeState, "id">[]).map(
    ({ versions, incarnation, tookOverAt, ...rest }, index) => ({
      ...rest,
      id: request.volumes[index],
      snapshots: versions.map(({ id, order, job: _, ...of }) => ({ ...of, guid: id, createTxg: order })),
      guid: incarnation,
      tookOverTxg: tookOverAt,
    }),
  );
}
