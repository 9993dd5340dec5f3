/** Nodes with real storages and transfer servers, for tests of replication. */
import assert from "node:assert/strict";
import type { ClusterStorage } from "../../../../crds/index.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { processLog } from "../../../../lib/log.ts";
import type { TlsIdentity } from "../../../peer/index.ts";
import type {
  GuestVolume,
  SnapshotRef,
  StorageDriver,
  StoredRecoveryPoint,
  VolumeId,
} from "../../../storage/drivers/index.ts";
import type { StorageHost } from "../../../storage/drivers/testing/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { underTest } from "../../../storage/drivers/testing/under-test.ts";
import type { ReplicationParts } from "../index.ts";
import type { ReplicationResult } from "../request.ts";
import { startTransferServer, TransferClient, type TransferServer, type Verdict } from "../transfer/index.ts";
import { testAuthority } from "../transfer/testing/index.ts";
import { hasContentOf } from "../unchanged.ts";

const TIMEOUT_MS = 600_000;
/** Guests from this vmid on are containers. */
export const FIRST_CONTAINER = 70_000;

/** A node with a real storage that serves its volumes. */
export interface TestNode {
  readonly name: string;
  readonly machine: StorageHost;
  /** May be replaced: see `configure`. */
  storage: StorageDriver;
  readonly identity: TlsIdentity;
  readonly server: TransferServer;
  /** The node's answer when another asks to change a copy. Tests may replace it. */
  verdict: () => Verdict;
}

/** Test nodes that communicate over real TLS on the loopback interface. */
export class TestNodes implements AsyncDisposable {
  readonly all: readonly TestNode[];

  private constructor(all: readonly TestNode[]) {
    this.all = all;
  }

  static async start(pools: Record<string, number>): Promise<TestNodes> {
    const authority = await testAuthority();
    const all: TestNode[] = [];
    for (const [name, poolBytes] of Object.entries(pools)) {
      const machine = await underTest.start(poolBytes);
      const storage = openStorage(machine.host, underTest.storage);
      const identity = await authority.identity(name);
      const answers = { storage, verdict: (): Verdict => ({ allowed: true }) };
      const server = await startTransferServer({
        host: machine.host,
        storage: (wanted) => (wanted === "tank" ? answers.storage : undefined),
        identity,
        listen: { address: "127.0.0.1", port: 0 },
        isMember: () => true,
        vmidOf: (uid) => Number(uid.slice(1)),
        hasFileSystems: (vmid) => vmid >= FIRST_CONTAINER,
        mayList: async () => ({ allowed: true }),
        mayReceive: async () => answers.verdict(),
        log: Object.assign(processLog("test"), { level: "silent" }),
      });
      all.push(Object.assign(answers, { name, machine, identity, server }));
    }
    return new TestNodes(all);
  }

  node(name: string): TestNode {
    const found = this.all.find((each) => each.name === name);
    if (found === undefined) throw new Error(`no test node ${name}`);
    return found;
  }

  client(from: TestNode, to: TestNode): TransferClient {
    return new TransferClient({
      node: to.name,
      addresses: ["127.0.0.1"],
      port: to.server.port,
      identity: from.identity,
    });
  }

  /** The dependencies of a run between two nodes. The run writes no status. */
  parts(from: TestNode, to: TestNode): ReplicationParts {
    return {
      host: from.machine.host,
      storage: (name) => (name === "tank" ? from.storage : undefined),
      target: this.client(from, to),
      quiesce: async () => async () => {},
      record: async () => {},
      clock: systemClock,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { server, machine } of this.all) {
      await server.close();
      await machine[Symbol.asyncDispose]();
    }
  }
}

const POOL_BYTES = 1024 * 1024 * 1024;

/** A pair of test nodes, n1 and n2. */
export class TwoNodes implements AsyncDisposable {
  readonly n1: TestNode;
  readonly n2: TestNode;
  readonly #nodes: TestNodes;

  private constructor(nodes: TestNodes) {
    this.#nodes = nodes;
    this.n1 = nodes.node("n1");
    this.n2 = nodes.node("n2");
  }

  static async start({ n1 = POOL_BYTES, n2 = POOL_BYTES }: { n1?: number; n2?: number } = {}): Promise<TwoNodes> {
    return new TwoNodes(await TestNodes.start({ n1, n2 }));
  }

  client(from: TestNode, to: TestNode): TransferClient {
    return this.#nodes.client(from, to);
  }

  parts(from: TestNode, to: TestNode): ReplicationParts {
    return this.#nodes.parts(from, to);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#nodes[Symbol.asyncDispose]();
  }
}

/** A volume on storage `tank`, owned by the guest with the uid `u<vmid>`. */
export function volumeRef(volume: string, vmid = 100): GuestVolume & { guest: string } {
  return { storage: "tank", vmid, volume, guest: `u${vmid}` };
}

/** Gives the node's storage these settings, and no others. */
export function configure(node: TestNode, settings: Partial<ClusterStorage>): void {
  node.storage = openStorage(node.machine.host, { ...underTest.storage, ...settings });
}

export function diskOf({ vmid, volume }: VolumeId): string {
  if (underTest.name === "zvol") return `/dev/zvol/tank/guests/vm-${vmid}-${volume}`;
  return `/run/pool/guests/vm-${vmid}-${volume}/${underTest.name === "btrfs" ? "live/" : ""}disk.raw`;
}

export async function shell(node: TestNode, line: string): Promise<string> {
  return (await node.machine.host.run("sh", ["-c", line], { timeoutMs: TIMEOUT_MS })).stdout.trim();
}

/** Writes `mib` MiB of random data to the disk, at an offset of `at` MiB. */
export async function scribble(
  node: TestNode,
  id: VolumeId,
  { mib, at = 0 }: { mib: number; at?: number },
): Promise<void> {
  await shell(
    node,
    `dd if=/dev/urandom of=${diskOf(id)} bs=1M count=${mib} seek=${at} conv=notrunc,nocreat,fsync status=none`,
  );
}

/** The checksum of the disk's content. A copy is opened for it, read-only, and closed again. */
export async function checksum(node: TestNode, id: VolumeId): Promise<string> {
  const disk = diskOf(id);
  if ((await shell(node, `${underTest.name === "zvol" ? "udevadm settle;" : ""} ls ${disk} || true`)) !== "")
    return sumOf(node, disk);
  if (underTest.name === "btrfs")
    return sumOf(node, disk.replace("live", `versions/${(await snapshots(node, id)).at(-1)}`));
  const dataset = `tank/guests/vm-${id.vmid}-${id.volume}`;
  const isZvol = underTest.name === "zvol";
  await node.machine.zfs(...(isZvol ? ["set", "volmode=dev"] : ["mount"]), dataset);
  try {
    if (isZvol) await shell(node, `udevadm wait ${disk}`);
    return await sumOf(node, disk);
  } finally {
    await node.machine.zfs(...(isZvol ? ["set", "volmode=none"] : ["unmount"]), dataset);
  }
}

async function sumOf(node: TestNode, path: string): Promise<string> {
  return shell(node, `md5sum <${path}`);
}

/** A guest's recovery points, oldest first, with the checksums of their disks. */
export async function recoveryPointsOn(
  node: TestNode,
  vmid: number,
): Promise<(StoredRecoveryPoint & { checksum: string })[]> {
  const recoveryPoints = node.storage.recoveryPoints ?? assert.fail("it keeps none");
  const found = [];
  for (const point of (await recoveryPoints.list()).filter(({ volume }) => volume.vmid === vmid)) {
    found.push({ ...point, checksum: await sumOf(node, (await recoveryPoints.open(point.name)).path) });
    await recoveryPoints.close(point.name);
  }
  return found.sort((a, b) => a.keptAt - b.keptAt);
}

/** The names of a volume's snapshots, oldest first. */
export async function snapshots(node: TestNode, id: VolumeId): Promise<string[]> {
  const [state] = await node.storage.inspect([id]);
  return state?.versions.map(({ name }) => name) ?? [];
}

/** Whether a run would find the disk unchanged since this snapshot. */
export async function isUnchanged({ machine, storage }: TestNode, id: VolumeId, since: SnapshotRef): Promise<boolean> {
  const [observed] = (await storage.replication?.observe?.([id])) ?? [];
  const source = { host: machine.host, job: "", storage: storage.replication };
  return hasContentOf(source, observed ?? assert.fail("the storage observes nothing"), since);
}

/**
 * Records the commands that these nodes start during `work`, each as `NODE COMMAND ARGUMENTS`.
 * @returns also `chain`, the length of the longest sequence of commands that ran one after another
 */
export async function commandsOf(
  nodes: readonly TestNode[],
  work: (chainSoFar: () => number) => Promise<unknown>,
): Promise<{ lines: string[]; chain: number }> {
  const lines: string[] = [];
  let chain = 0;
  using restore = new DisposableStack();
  for (const { name, machine } of nodes) {
    const { host } = machine;
    const { run, spawn } = host;
    const started = (command: string, args: readonly string[]) => {
      // A host behind SSH reads and writes files by commands; a real one starts no process for that.
      const isFileAccess = ["cat", "test"].includes(command) || args[1]?.startsWith("cat | install ");
      if (underTest.isKernelZfs && isFileAccess) return () => {};
      lines.push([name, command, ...args].join(" "));
      const position = chain + 1;
      return () => {
        chain = Math.max(chain, position);
      };
    };
    host.run = (command, args, options) => run(command, args, options).finally(started(command, args));
    host.spawn = (command, args, options) => spawn(command, args, options).once("exit", started(command, args));
    restore.defer(() => void Object.assign(host, { run, spawn }));
  }
  await work(() => chain);
  return { lines, chain };
}

export function succeeded(result: ReplicationResult): Extract<ReplicationResult, { outcome: "Succeeded" }> {
  assert.ok(
    result.outcome === "Succeeded",
    result.outcome === "Failed" ? `${result.reason}: ${result.message}\n${result.log.join("\n")}` : "",
  );
  return result;
}

export function failed(result: ReplicationResult, reason: string): Extract<ReplicationResult, { outcome: "Failed" }> {
  assert.ok(result.outcome === "Failed", "the run should have failed");
  assert.equal(result.reason, reason, `${result.message}\n${result.log.join("\n")}`);
  return result;
}
