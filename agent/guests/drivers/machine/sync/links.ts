/**
 * The encrypted NBD connections from a machine to its synchronous copy. Each goes through a socat relay, for two
 * reasons. The relay accepts only one connection, so QEMU cannot reconnect. And killing the relay fails QEMU's pending
 * requests, which QMP's `yank` does not do.
 */
import { isIPv6 } from "node:net";
import { classify, QuorateError } from "../../../../../lib/errors.ts";
import { type NbdEndpoint, NbdProbe, PSK_USER } from "../../../../peer/index.ts";
import { mapSettled } from "../../../../runtime/index.ts";
import { guestId, runtimeFolder, unitOf } from "../../names.ts";
import { HostUnits, hasEnded } from "../../units.ts";
import type { MigrationMonitor } from "../migration/monitor.ts";
import { syncLinkOf } from "./graph.ts";
import { CREDENTIALS, type HelperParts, killHelpers, startHelper, TIMEOUT_MS, writeKey } from "./helpers.ts";
import type { SyncDisk, SyncMark } from "./marks.ts";

const STALLED_AFTER_MS = 2_000;
/** An NBD server that accepts this many bytes during an unanswered health check counts as busy rather than hung. */
const PROGRESS_BYTES = 4 * 1024 * 1024;
/** socat options. TCP_USER_TIMEOUT (6:18) ends a dead connection after 15 s, before the guest would reset its disk. */
const TCP_OPTIONS = "nodelay,connect-timeout=2,keepalive,keepidle=5,keepintvl=2,setsockopt-int=6:18:15000";

export interface LinkProblem {
  readonly state: "Stalled" | "Broken";
  readonly message: string;
}

const relayOf = (mark: SyncMark, { node }: SyncDisk) => `quorate-link-${guestId(mark)}.${node}.service`;

export function cutLinks(parts: HelperParts, mark: SyncMark): Promise<void> {
  const relays = mark.disks.map((disk) => relayOf(mark, disk));
  return killHelpers(parts, relays);
}

export class Links {
  readonly #parts: HelperParts;
  readonly #mark: SyncMark;
  readonly #endpoint: NbdEndpoint;
  readonly #probes: ReadonlyMap<SyncDisk, NbdProbe>;
  /** The unanswered health check of each disk's NBD server: its time, and the connection's byte count at that time. */
  readonly #unanswered = new Map<SyncDisk, { readonly at: number; readonly bytes: number }>();

  constructor(parts: HelperParts, mark: SyncMark, endpoint: NbdEndpoint) {
    this.#parts = parts;
    this.#mark = mark;
    this.#endpoint = endpoint;
    this.#probes = new Map(mark.disks.map((disk) => [disk, new NbdProbe(endpoint, disk.volume)]));
  }

  /** Starts a socat relay to each disk's NBD server. Tests the servers first: a hung handshake would block QEMU. */
  async start(qmp: MigrationMonitor): Promise<void> {
    const [{ host }, mark, { address, port, key }] = [this.#parts, this.#mark, this.#endpoint];
    await mapSettled([...this.#probes], async ([{ volume, size }, probe]) => {
      if ((await probe.check()) !== size)
        throw new QuorateError("StaleData", `volume "${volume}" has another size on the target; try again`);
    });
    const owner = await host.run("stat", ["-c", "%u", "--", runtimeFolder(mark)], { timeoutMs: TIMEOUT_MS });
    const user = Number(owner.stdout);
    await qmp.run("object-add", { ...(await writeKey(host, mark, user, key)), endpoint: "client", username: PSK_USER });
    const target = `${isIPv6(address) ? `TCP6:[${address}]` : `TCP4:${address}`}:${port},${TCP_OPTIONS}`;
    const network = ["RestrictAddressFamilies=AF_INET AF_INET6", "IPAddressDeny=any", `IPAddressAllow=${address}`];
    await mapSettled(mark.disks, (disk) =>
      startHelper(this.#parts, mark, {
        name: relayOf(mark, disk),
        user,
        // At a host shutdown, stop this relay after the machine, so that the last writes reach the synchronous copy.
        properties: [...network, `Before=${unitOf(mark)}`],
        command: ["socat", "-t0", "-b131072", `UNIX-LISTEN:${disk.node}.sock,unlink-early`, target],
      }),
    );
  }

  /** Connects QEMU to each disk's remote copy, by adding an NBD client on the socket of its socat relay. */
  async connect(qmp: MigrationMonitor, signal: AbortSignal): Promise<void> {
    // `detect-zeroes` keeps the synchronous copy sparse. QEMU would otherwise write a zvol's holes to it as zeros.
    const options = { discard: "unmap", "detect-zeroes": "unmap", "tls-creds": CREDENTIALS };
    for (const { node, volume } of this.#mark.disks) {
      const server = { type: "unix", path: `${node}.sock` };
      const link = { driver: "nbd", "node-name": syncLinkOf(node), server, export: volume };
      const isAdded = () =>
        qmp.run("blockdev-add", { ...link, ...options }).then(Boolean, (error: unknown) => {
          // Retry if the socat relay to the target host has not opened its socket yet.
          if (classify(error).message.includes("Failed to connect")) return false;
          throw error;
        });
      await qmp.until(isAdded, AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]));
    }
  }

  /** Checks whether a connection to the copy is broken or stalled. Avoids QMP, which a hung target may block. */
  async problem(): Promise<LinkProblem | undefined> {
    const [{ host, clock }, mark] = [this.#parts, this.#mark];
    const relays = await new HostUnits(host).statuses(mark.disks.map((disk) => relayOf(mark, disk)));
    let problem: LinkProblem | undefined;
    for (const [disk, probe] of this.#probes) {
      const relay = relays.get(relayOf(mark, disk));
      if (hasEnded(relay)) return { state: "Broken", message: `the connection of volume "${disk.volume}" has ended` };
      const read = (file: string) => host.readFile(`/proc/${relay?.mainPid}/${file}`).then(String, () => "");
      const [counters, status] = await Promise.all([read("io"), read("status")]);
      const now = { at: clock.elapsedMs(), bytes: Number(/^wchar: (\d+)/m.exec(counters)?.[1] ?? 0) };
      const since = this.#unanswered.get(disk);
      if (since === undefined || now.bytes - since.bytes >= PROGRESS_BYTES) this.#unanswered.set(disk, now);
      else if (now.at - since.at >= STALLED_AFTER_MS)
        problem = { state: "Stalled", message: `the target does not answer for volume "${disk.volume}"` };
      // Skip the NBD server's health check while the socat relay is stopped by a signal. The check has its own
      // connection, so it would succeed although the guest's writes are stalled.
      if (/^State:\s+T/im.test(status)) continue;
      probe.check().then(
        () => this.#unanswered.delete(disk),
        () => {},
      );
    }
    return problem;
  }

  /** Closes the connections that check the health of the copy's NBD server. Synchronous replication continues. */
  close(): void {
    for (const probe of this.#probes.values()) probe.close();
  }
}
