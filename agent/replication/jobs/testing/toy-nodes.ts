import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Cluster } from "../../../../crds/index.ts";
import { processLog } from "../../../../lib/log.ts";
import { localHost } from "../../../host/index.ts";
import type { TlsIdentity } from "../../../peer/index.ts";
import { type GuestVolume, type StorageDriver, Storages } from "../../../storage/drivers/index.ts";
import { STORAGE_DRIVERS } from "../../../storage/drivers/registry.ts";
import { openToy } from "../../../storage/drivers/testing/toy/index.ts";
import type { ReplicationParts } from "../index.ts";
import { startTransferServer, TransferClient, type TransferServer } from "../transfer/index.ts";
import { testAuthority } from "../transfer/testing/index.ts";

export const root: GuestVolume & { guest: string } = { vmid: 100, volume: "root", storage: "toys", guest: "u100" };
const DISK_BYTES = 1024 * 1024;

/** A node with the toy storage driver, which uses plain files and needs neither root nor a daemon. */
export interface ToyNode {
  readonly name: string;
  readonly identity: TlsIdentity;
  readonly storage: StorageDriver;
  /** The folder of the storage. */
  readonly path: string;
}

/** Two nodes of one cluster on this machine. The guest's disk is on n1. */
export class ToyNodes implements AsyncDisposable {
  readonly n1: ToyNode;
  readonly n2: ToyNode;
  readonly #folder: string;
  readonly #servers: TransferServer[] = [];

  private constructor(folder: string, n1: ToyNode, n2: ToyNode) {
    this.#folder = folder;
    this.n1 = n1;
    this.n2 = n2;
  }

  static async start(): Promise<ToyNodes> {
    const folder = mkdtempSync(join(tmpdir(), "quorate-toys-"));
    const authority = await testAuthority();
    const node = async (name: string): Promise<ToyNode> => {
      const path = join(folder, name);
      mkdirSync(path);
      const cluster = {
        spec: { storages: [{ name: "toys", type: "Toy", path, shared: false }] },
      } as unknown as Cluster;
      const drivers = { ...STORAGE_DRIVERS, Toy: openToy };
      const storage = new Storages({ host: localHost(), node: name, cluster: () => cluster, drivers }).of("toys");
      if (storage === undefined) throw new Error("the driver is not in the registry");
      return { name, identity: await authority.identity(name), storage, path };
    };
    const nodes = new ToyNodes(folder, await node("n1"), await node("n2"));
    await nodes.n1.storage.ensureVolume(root, { sizeBytes: DISK_BYTES, guest: root.guest });
    return nodes;
  }

  /** @param port 0 picks a free port */
  async serve(node: ToyNode, port = 0): Promise<TransferServer> {
    const server = await startTransferServer({
      host: localHost(),
      storage: (name) => (name === "toys" ? node.storage : undefined),
      identity: node.identity,
      listen: { address: "127.0.0.1", port },
      isMember: () => true,
      vmidOf: (uid) => (uid === root.guest ? root.vmid : undefined),
      mayList: async () => ({ allowed: true }),
      mayReceive: async () => ({ allowed: true }),
      log: Object.assign(processLog("test"), { level: "silent" }),
    });
    this.#servers.push(server);
    return server;
  }

  parts(from: ToyNode, to: ToyNode, port: number): ReplicationParts {
    return {
      host: localHost(),
      storage: (name) => (name === "toys" ? from.storage : undefined),
      target: new TransferClient({ node: to.name, addresses: ["127.0.0.1"], port, identity: from.identity }),
      quiesce: async () => async () => {},
      record: async () => {},
    };
  }

  /** Writes to the disk on this node, as the guest would. */
  async write(node: ToyNode, text: string): Promise<void> {
    const { path } = await node.storage.activate(root, root.guest);
    writeFileSync(path, text.padEnd(DISK_BYTES, "."));
  }

  /** Activates the volume on this node, and returns the content that the guest would read. */
  async takeOver(node: ToyNode): Promise<string> {
    const { path } = await node.storage.activate(root, root.guest);
    return readFileSync(path, "utf8").replace(/\.*$/, "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) await server.close();
    rmSync(this.#folder, { recursive: true });
  }
}
