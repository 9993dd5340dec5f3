import { randomBytes } from "node:crypto";
import { QuorateError } from "../../../../../lib/errors.ts";
import { listenForNbd, type NbdEndpoint, scratchExportOf } from "../../../../peer/index.ts";
import type { Disk, GuestKey } from "../../driver.ts";
import { guestId } from "../../names.ts";
import { HostUnits, hasEnded } from "../../units.ts";
import { pollUntil } from "../answer-within.ts";
import { fileNode } from "../block-nodes.ts";
import { userOf } from "../guest-user.ts";
import { QmpClient } from "../qmp.ts";
import { makeRuntimeFolder } from "../runtime-folder.ts";
import type { MachineSupport } from "../support.ts";
import { CREDENTIALS, type HelperParts, killHelpers, startHelper, TIMEOUT_MS, writeKey } from "./helpers.ts";

const MONITOR = "export-qmp.sock";
const ARGUMENTS = [
  ...["-nodefaults", "-no-user-config", "-display", "none", "-machine", "none", "-accel", "tcg,tb-size=1"],
  ...["-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny"],
  ...["-qmp", `unix:${MONITOR},server=on,wait=off`],
];

type Parts = HelperParts & { readonly support: MachineSupport };

/**
 * The NBD servers that receive synchronous replication. Each is a QEMU without a machine, because QEMU, unlike
 * qemu-nbd, accepts its disks and socket as file descriptors. So the server needs no permission to open the disks, and
 * a restarted server process has no access to them.
 */
export class SyncExports {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Starts the NBD server through which another node writes to the guest's synchronous copy on this host. Each disk is
   * exported under its volume's name. The guest must not run here. If this throws, call `close` to clean up.
   */
  async open(
    key: GuestKey,
    vmid: number,
    disks: readonly (Disk & { readonly scratch: string })[],
    address: string,
  ): Promise<NbdEndpoint> {
    const { host, support } = this.#parts;
    const { offer } = await support.require(key.name, {});
    const [user, secret] = [userOf(vmid), randomBytes(32).toString("hex")];
    const folder = await makeRuntimeFolder(host, key);
    await host.run("chown", ["-R", "-h", "-P", "--", `${user}:${user}`, folder], { timeoutMs: TIMEOUT_MS });
    const credentials = await writeKey(host, key, user, secret);
    await startHelper(this.#parts, key, { name: unitOf(key), user, command: [offer.emulator, ...ARGUMENTS] });
    using qmp = await this.#connect(key, folder);
    const run = (command: string, args: Record<string, unknown>) => qmp.command(command, args, TIMEOUT_MS);
    await run("object-add", { ...credentials, endpoint: "server" });
    const port = await listenForNbd(address, (descriptor) => qmp.giveDescriptor("nbd", descriptor));
    await run("nbd-server-start", {
      addr: { type: "fd", data: { str: "nbd" } },
      "tls-creds": CREDENTIALS,
      "max-connections": 100 + 3 * disks.length,
    });
    const scratches = disks.map((disk) => ({ ...disk, volume: scratchExportOf(disk.volume), path: disk.scratch }));
    for (const [i, disk] of [...disks, ...scratches].entries()) {
      const node = { "node-name": `disk-${i}` };
      await qmp.withDisk(host, disk, (path) => run("blockdev-add", { ...fileNode({ ...disk, path }, false), ...node }));
      await run("block-export-add", { type: "nbd", id: `export-${i}`, name: disk.volume, writable: true, ...node });
    }
    return { address, port, key: secret };
  }

  async isOpen(key: GuestKey): Promise<boolean> {
    return !hasEnded(await new HostUnits(this.#parts.host).status(unitOf(key)));
  }

  /** Kills a synchronous copy's NBD server. No acknowledged write is lost, since each has reached the kernel. */
  close(key: GuestKey): Promise<void> {
    return killHelpers(this.#parts, [unitOf(key)]);
  }

  async #connect(key: GuestKey, folder: string): Promise<QmpClient> {
    const { host, clock } = this.#parts;
    let qmp: QmpClient | undefined;
    const isSettled = async () => {
      qmp = await QmpClient.connect(host.path(folder), MONITOR).catch(() => undefined);
      return qmp !== undefined || !(await this.isOpen(key));
    };
    await pollUntil(clock, isSettled, TIMEOUT_MS);
    if (qmp !== undefined) return qmp;
    throw new QuorateError("StartFailed", `the export does not start; see journalctl -u ${unitOf(key)}`);
  }
}

function unitOf(key: GuestKey): string {
  return `quorate-export-${guestId(key)}.service`;
}
