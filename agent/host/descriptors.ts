/** Passes a file descriptor over a Unix socket, which Node cannot. It loads a native module, so import it on demand. */
import type { Socket } from "node:net";
import koffi from "koffi";
import { QuorateError } from "../../lib/errors.ts";
import { lastError } from "./errno.ts";

const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
const MSG_NOSIGNAL = 0x4000;

const iovec = koffi.struct({ base: "const char *", length: "size_t" });
const rights = koffi.struct({ length: "size_t", level: "int", type: "int", descriptor: "int" });
const msghdr = koffi.struct({
  name: "void *",
  nameLength: "uint32_t",
  parts: koffi.pointer(iovec),
  partCount: "size_t",
  control: koffi.pointer(rights),
  controlLength: "size_t",
  flags: "int",
});
const sendmsg = koffi.load("libc.so.6").func("sendmsg", "long", ["int", koffi.pointer(msghdr), "int"]);

/** Sends a file descriptor (SCM_RIGHTS) and one space. The socket must have no pending write. @throws NoAnswer */
export function sendDescriptor(socket: Socket, descriptor: number): void {
  const fd = (socket as { _handle?: { fd: number } | null })._handle?.fd ?? -1;
  const length = koffi.offsetof(rights, "descriptor") + koffi.sizeof("int");
  const message = {
    name: null,
    nameLength: 0,
    parts: { base: " ", length: 1 },
    partCount: 1,
    control: { length, level: SOL_SOCKET, type: SCM_RIGHTS, descriptor },
    controlLength: koffi.sizeof(rights),
    flags: 0,
  };
  if (Number(sendmsg(fd, message, MSG_NOSIGNAL)) !== 1)
    throw new QuorateError("NoAnswer", `a file descriptor was not sent: ${lastError()}`);
}
