import { QuorateError } from "../../../../lib/errors.ts";
import { connectNoFollow, type Host, readEndNoFollow } from "../../../host/index.ts";
import type { ConsoleAccess } from "../console-access.ts";
import { runtimeFolder } from "../names.ts";

/** The read limit for a console log: the size of its tmpfs. A limit is needed because a sparse file can be larger. */
const LOG_BYTES = 1024 * 1024;

/** Opens a machine's serial console, VNC and log. Follows no symlink, since a compromised QEMU could plant one. */
export function machineConsole(host: Host): ConsoleAccess {
  return {
    async connect(guest, kind) {
      const folder = host.path(runtimeFolder(guest));
      const socket = await connectNoFollow(folder, kind === "VNC" ? "vnc.sock" : "console.sock");
      if (socket !== undefined) return socket;
      const names = await host.folders.list(runtimeFolder(guest));
      // A starting QEMU creates its VNC socket after its serial socket. NotStarted lets the caller retry.
      if (kind === "VNC" && names.includes("console.sock") && !names.includes("vnc.sock"))
        throw new QuorateError(
          "NotStarted",
          `guest "${guest.name}" has no screen yet; if an older release of Quorate started it, stop and start it, or use its serial console`,
        );
      throw new QuorateError("NotStarted", `guest "${guest.name}" does not run; start it first`);
    },

    async log(guest) {
      const folder = host.path(runtimeFolder(guest));
      const older = await readEndNoFollow(folder, "console.log.1", LOG_BYTES);
      const newer = await readEndNoFollow(folder, "console.log", LOG_BYTES);
      return Buffer.concat([older, newer].filter((part) => part !== undefined));
    },
  };
}
