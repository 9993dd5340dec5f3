import type { Socket } from "node:net";
import { QuorateError } from "../../../../../lib/errors.ts";
import { connectNoFollow, type Host } from "../../../../host/index.ts";
import type { VolumeId } from "../../../../storage/drivers/index.ts";
import { logTail } from "../runtime-folder.ts";
import type { MigrationInfo, MigrationMonitor } from "./monitor.ts";
import { diskNodes, presentNodes, type RunningMachine, sizesOf } from "./running.ts";

const NBD_SOCKET = "nbd.sock";
const MEMORY_SOCKET = "memory.sock";

/** A machine that was started to receive a migration, and has not run. */
export class MigrationTarget implements Disposable {
  readonly qmp: MigrationMonitor;
  readonly #host: Host;
  readonly #machine: RunningMachine;
  #exports = 0;

  constructor(host: Host, qmp: MigrationMonitor, machine: RunningMachine) {
    this.#host = host;
    this.qmp = qmp;
    this.#machine = machine;
  }

  /** Makes QEMU accept the incoming memory, and NBD writes to the `local` volumes, which are not on shared storage. */
  async listen(local: readonly VolumeId[]): Promise<void> {
    const { qmp } = this;
    const sizes = sizesOf(await presentNodes(qmp.run, this.#machine));
    for (const [device, size] of Object.entries(this.#machine.sizes))
      if (sizes[device] !== size)
        throw new QuorateError(
          "LiveUnavailable",
          `${device} has ${size} bytes in the running machine, but ${sizes[device] ?? 0} on the target; move the guest with a restart`,
        );
    const disks = diskNodes(this.#machine, local);
    this.#exports = disks.length;
    if (disks.length > 0)
      await qmp.run("nbd-server-start", { addr: { type: "unix", data: { path: qmp.pathOf(NBD_SOCKET) } } });
    for (const { node } of disks)
      await qmp.run("block-export-add", { type: "nbd", id: node, "node-name": node, writable: true });
    // `late-block-activate` delays locking shared disks, so the source can resume the guest if the migration aborts.
    await qmp.enable("events", "late-block-activate");
    await qmp.run("migrate-incoming", { uri: `unix:${qmp.pathOf(MEMORY_SOCKET)}` });
  }

  /** Connects to the receiving QEMU. @param stream `memory`, or a disk's block node name for the NBD server */
  async connect(stream: string): Promise<Socket> {
    const folder = this.#host.path(this.qmp.folder);
    const socket = await connectNoFollow(folder, stream === "memory" ? MEMORY_SOCKET : NBD_SOCKET);
    if (socket === undefined) throw await this.#failure("it does not listen");
    return socket.on("error", () => {});
  }

  /** Waits until QEMU has received the migration, then stops its NBD server, so the source cannot write the disks. */
  async completed(signal: AbortSignal): Promise<void> {
    const { qmp } = this;
    try {
      await qmp.until(async () => (await qmp.run<MigrationInfo>("query-migrate")).status === "completed", signal);
      if (this.#exports > 0) await qmp.run("nbd-server-stop");
    } catch (error) {
      throw await this.#failure((error as Error).message);
    }
  }

  [Symbol.dispose](): void {
    this.qmp[Symbol.dispose]();
  }

  /** The error for a failed incoming migration. Quotes qemu.log, the only place where QEMU reports why it exited. */
  async #failure(otherwise: string): Promise<QuorateError> {
    const lastLog = await logTail(this.#host, this.#machine.definition, "qemu.log");
    return new QuorateError("StartFailed", `QEMU on the target did not take the machine: ${lastLog || otherwise}`);
  }
}
