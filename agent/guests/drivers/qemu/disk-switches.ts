/**
 * Moves the disks of a running machine to another storage of its host. Each disk keeps its top QEMU block node; only
 * the child node that opens the file or device is replaced. So the guest's drive, its I/O limits and later migrations
 * are not affected.
 */
import type { Clock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { Disk, DiskMirrors, DiskSwitcher, GuestKey } from "../driver.ts";
import {
  allAre,
  type DiskNode,
  diskNode,
  drainMirrors,
  dropMirrors,
  fileNode,
  finishMirrors,
  holdMirrors,
  linkOf,
  type MachineSupport,
  MigrationMonitor,
  mirrorToLink,
  presentNodes,
  progressOf,
  requireFreeOfSync,
  retainFiles,
  UEFI_VARIABLES_NODE,
} from "../machine/index.ts";
import { guestId, invalid } from "../names.ts";
import type { Monitors } from "./monitors.ts";
import { readStarted, writeStarted } from "./started.ts";

const CLEAN_UP_MS = 60_000;

interface Parts {
  readonly host: Host;
  readonly clock: Clock;
  readonly support: MachineSupport;
  readonly monitors: Monitors;
  readonly isStopped: (key: GuestKey) => Promise<boolean>;
  /** Runs `work` while no snapshot has the machine paused or frozen. */
  readonly afterHolds: (key: GuestKey, work: () => Promise<void>) => Promise<void>;
}

export class DiskSwitches implements DiskSwitcher {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async volumes(key: GuestKey): Promise<ReadonlyMap<string, number>> {
    return new Map([...(await this.nodes(key))].map(([volume, { size }]) => [volume, size]));
  }

  async open(key: GuestKey, id: string): Promise<DiskMirrors> {
    const nodes = await this.nodes(key);
    const qmp = await this.#connect(key);
    // Refuse a storage move during synchronous replication. Both need the QMP socket opened above, so there is no race.
    await requireFreeOfSync(this.#parts.host, key).catch((error: unknown) => {
      qmp[Symbol.dispose]();
      throw error;
    });
    return new Mirrors(this.#parts, key, id, nodes, qmp);
  }

  async settle(key: GuestKey, id: string): Promise<boolean> {
    if (await this.#parts.isStopped(key)) return false;
    using qmp = await this.#connect(key);
    await dropMirrors(qmp, AbortSignal.timeout(CLEAN_UP_MS));
    // Find out whether the storage move took effect: only then does QEMU still have the new storage's file open.
    const nodes = await qmp.run<{ "node-name": string }[]>("query-named-block-nodes", { flat: true });
    return nodes.some((node) => node["node-name"] === fileName(id, 0));
  }

  async resume(key: GuestKey, storages: Readonly<Record<string, string>>): Promise<void> {
    const { host, isStopped, afterHolds } = this.#parts;
    if (!(await host.folders.isThere(markOf(key)))) return;
    await afterHolds(key, async () => {
      const started = (await isStopped(key)) ? undefined : await readStarted(host, key);
      if (started === undefined) return;
      const volumes = started.volumes.map((each) => ({ ...each, storage: storages[each.volume] ?? each.storage }));
      await writeStarted(host, { ...started, volumes });
      using qmp = await this.#connect(key);
      if ((await qmp.runState()) === "paused") await qmp.run("cont");
    });
    await host.removeFile(markOf(key));
  }

  /** The block nodes of the running machine's disks, by volume name. */
  async nodes(key: GuestKey): Promise<Map<string, DiskNode>> {
    const { host, monitors } = this.#parts;
    const definition = await readStarted(host, key);
    const nodes = definition && (await presentNodes((name, args) => monitors.command(key, name, args), { definition }));
    const disks = [...(nodes ?? [])].filter(([device]) => device.startsWith("volume/"));
    return new Map(disks.map(([device, node]) => [device.slice("volume/".length), node]));
  }

  #connect(key: GuestKey): Promise<MigrationMonitor> {
    const { clock, monitors } = this.#parts;
    return MigrationMonitor.connect(clock, key, (...line) => monitors.open(...line));
  }
}

class Mirrors implements DiskMirrors {
  readonly #parts: Parts;
  readonly #key: GuestKey;
  readonly #id: string;
  readonly #nodes: ReadonlyMap<string, DiskNode>;
  readonly #qmp: MigrationMonitor;
  readonly #held = new Set<string>();
  #volumes: readonly string[] = [];

  constructor(parts: Parts, key: GuestKey, id: string, nodes: ReadonlyMap<string, DiskNode>, qmp: MigrationMonitor) {
    this.#parts = parts;
    this.#key = key;
    this.#id = id;
    this.#nodes = nodes;
    this.#qmp = qmp;
  }

  async hold(volumes: readonly string[], signal: AbortSignal): Promise<void> {
    await holdMirrors(this.#qmp, this.#disks(volumes), signal);
    for (const volume of volumes) this.#held.add(volume);
  }

  async start(disks: readonly Disk[]): Promise<void> {
    const { host, monitors, support } = this.#parts;
    const started = await readStarted(host, this.#key);
    const { ioUring } = await support.require(this.#key.name, started?.spec ?? {});
    this.#volumes = disks.map(({ volume }) => volume);
    for (const [i, disk] of disks.entries()) {
      const { node, size } = this.#node(disk.volume);
      const opened = { ...disk, direct: disk.direct && node !== UEFI_VARIABLES_NODE };
      // Define the file's block node inline, so that QEMU closes the file by itself if the volume is moved again.
      const link = (path: string) => {
        const file = { ...fileNode({ ...opened, path }, ioUring), "node-name": fileName(this.#id, i) };
        return { ...diskNode(linkOf(node), file), size };
      };
      await monitors.with(this.#key, (qmp) =>
        qmp.withDisk(host, opened, (path) => qmp.command("blockdev-add", link(path))),
      );
      await mirrorToLink(this.#qmp, node, this.#held.has(disk.volume));
    }
  }

  async progress(): ReturnType<DiskMirrors["progress"]> {
    const all = await progressOf(this.#qmp, this.#disks());
    return new Map(all.map(({ leftBytes, totalBytes }, i) => [this.#volumes[i] ?? "", { leftBytes, totalBytes }]));
  }

  drain(signal: AbortSignal): Promise<void> {
    return drainMirrors(this.#qmp, this.#disks(), signal);
  }

  async switchOver(signal: AbortSignal): Promise<void> {
    const [{ host, afterHolds }, qmp] = [this.#parts, this.#qmp];
    await qmp.until(() => allAre(qmp, "ready"), signal);
    await afterHolds(this.#key, async () => {
      const state = await qmp.runState();
      if (state !== "running") throw new QuorateError("NotStarted", `the machine is not running (${state}); resume it`);
      await host.writeFileAtomic(markOf(this.#key), "", { mode: 0o600, untilReset: true });
      await qmp.run("stop");
    });
    await finishMirrors(qmp, this.#disks(), signal);
    await retainFiles(qmp, this.#disks());
    const options = this.#disks().map(({ node, size }, i) => {
      const file = fileName(this.#id, i);
      return node === UEFI_VARIABLES_NODE ? { driver: "raw", "node-name": node, size, file } : diskNode(node, file);
    });
    await qmp.run("blockdev-reopen", { options });
  }

  [Symbol.dispose](): void {
    this.#qmp[Symbol.dispose]();
  }

  #disks(volumes = this.#volumes): DiskNode[] {
    return volumes.map((volume) => this.#node(volume));
  }

  #node(volume: string): DiskNode {
    const node = this.#nodes.get(volume);
    if (node === undefined) throw invalid(`the machine runs without volume "${volume}"`);
    return node;
  }
}

function fileName(id: string, index: number): string {
  return `file-${id}-${index}`;
}

/** A marker file that exists while the machine may be paused to switch its disks to another storage. */
function markOf(key: GuestKey): string {
  return `${PATHS.switching}/${guestId(key)}`;
}
