/** A load generator, run in a test node's namespaces. It sends corosync group messages until its input closes. */
import koffi from "koffi";

const OK = 1;
const AGREED = 2;
const ALL = 2;
const MESSAGE_BYTES = 1_000;
const EVERY_MS = 5;
const AT_ONCE = 20;

const cpg = koffi.load("libcpg.so.4");
const initialize = cpg.func("int cpg_initialize(void *handle, void *callbacks)");
const join = cpg.func("int cpg_join(uint64_t handle, void *group)");
const send = cpg.func("int cpg_mcast_joined(uint64_t handle, int order, void *parts, unsigned int count)");
const dispatch = cpg.func("int cpg_dispatch(uint64_t handle, int what)");

const handles = Buffer.alloc(8);
const group = Buffer.alloc(132);
group.writeUInt32LE(4);
group.write("test", 4);
const message = koffi.alloc("uint8_t", MESSAGE_BYTES);
const parts = Buffer.alloc(16);
parts.writeBigUInt64LE(koffi.address(message));
parts.writeBigUInt64LE(BigInt(MESSAGE_BYTES), 8);

// No callbacks: nobody reads the messages.
const begun = initialize(handles, Buffer.alloc(16));
const handle = handles.readBigUInt64LE();
if (begun !== OK || join(handle, group) !== OK) throw new Error("corosync takes no messages");
setInterval(() => {
  for (let sent = 0; sent < AT_ONCE; sent++) send(handle, AGREED, parts, 1);
  dispatch(handle, ALL);
}, EVERY_MS);
process.stdin.on("end", () => process.exit()).resume();
