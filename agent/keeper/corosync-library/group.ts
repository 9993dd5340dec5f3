import { promisify } from "node:util";
import koffi from "koffi";
import { CorosyncError } from "./errors.ts";

/**
 * Joins or leaves a corosync process group (CPG), and returns the ids of the nodes in it. One call at a time.
 * @throws on any error, after disconnecting, which also leaves the group
 */
export type ProcessGroup = (isMember: boolean) => Promise<number[]>;

const OK = 1;
/** The limits of a corosync process group: CPG_MAX_NAME_LENGTH and CPG_MEMBERS_MAX. */
const NAME_BYTES = 128;
const MAX_MEMBERS = 128;
/** The size of corosync's `struct cpg_address`: node id, pid and reason. */
const ADDRESS_BYTES = 12;

function bind() {
  const cpg = koffi.load("libcpg.so.4");
  const call = (name: string, ...types: string[]) => {
    const run = promisify(cpg.func(name, "int", types).async) as (...args: unknown[]) => Promise<number>;
    return async (...args: unknown[]) => {
      const result = await run(...args);
      if (result !== OK) throw new CorosyncError(`${name}: error ${result}`);
    };
  };
  return {
    initialize: call("cpg_initialize", "void *", "void *"),
    finalize: call("cpg_finalize", "uint64_t"),
    join: call("cpg_join", "uint64_t", "void *"),
    leave: call("cpg_leave", "uint64_t", "void *"),
    members: call("cpg_membership_get", "uint64_t", "void *", "void *", "void *"),
  };
}

/** Opens a corosync process group. Its few events are never read: cpg_dispatch overflows an async FFI call's stack. */
export function processGroup(name: string): ProcessGroup {
  const group = Buffer.alloc(4 + NAME_BYTES);
  group.writeUInt32LE(group.write(name, 4));
  let cpg: ReturnType<typeof bind> | undefined;
  let handle: bigint | undefined;
  let hasJoined = false;
  return async (isMember) => {
    cpg ??= bind();
    try {
      if (handle === undefined) {
        const opened = Buffer.alloc(8);
        await cpg.initialize(opened, Buffer.alloc(16));
        handle = opened.readBigUInt64LE();
      }
      if (isMember !== hasJoined) await (isMember ? cpg.join : cpg.leave)(handle, group);
      hasJoined = isMember;
      const [list, count] = [Buffer.alloc(MAX_MEMBERS * ADDRESS_BYTES), Buffer.alloc(4)];
      count.writeInt32LE(MAX_MEMBERS);
      await cpg.members(handle, group, list, count);
      return Array.from({ length: count.readInt32LE() }, (_, i) => list.readUInt32LE(i * ADDRESS_BYTES));
    } catch (error) {
      if (handle !== undefined) await cpg.finalize(handle).catch(() => {});
      handle = undefined;
      hasJoined = false;
      throw error;
    }
  };
}
