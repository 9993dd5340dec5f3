/**
 * The part of an agent that replicates, as a process that lives through the whole bench. Every peer is admitted, and
 * nothing is recorded.
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { localHost } from "../../../agent/host/index.ts";
import { DEFAULT_PORT, type TlsIdentity } from "../../../agent/peer/index.ts";
import { replicate } from "../../../agent/replication/jobs/index.ts";
import { startTransferServer, TransferClient } from "../../../agent/replication/jobs/transfer/index.ts";
import { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";
import { processLog } from "../../../lib/log.ts";
import { answerParent } from "../child.ts";

export interface Usage {
  readonly cpuSeconds: number;
  /** The longest delay of the event loop. A renewal of the Lease would be late by as much. */
  readonly delayMs: number;
}

const TICK_MS = 10;
let measured = { cpu: process.cpuUsage(), ticks: monitorEventLoopDelay() };

const host = localHost();
const driver = openStorage(host, JSON.parse(process.argv[2] ?? ""));
const storage = () => driver;

answerParent({
  serve: async (identity: TlsIdentity) => {
    await startTransferServer({
      host,
      storage,
      identity,
      listen: { address: "127.0.0.1", port: DEFAULT_PORT },
      isMember: () => true,
      vmidOf: (uid) => Number(uid.slice(1)),
      mayList: async () => ({ allowed: true }),
      mayReceive: async () => ({ allowed: true }),
      log: processLog("bench"),
    });
  },
  replicate: async ({ vmid, ...peer }: { vmid: number; identity: TlsIdentity; isInsecure: boolean }) => {
    const volumes = [{ storage: driver.name, vmid, volume: "root", guest: `u${vmid}` }];
    const target = new TransferClient({ node: "n2", addresses: ["127.0.0.1"], ...peer });
    const result = await replicate(
      { job: `${vmid}-0`, source: "n1", target: "n2", volumes },
      { host, storage, target, quiesce: async () => async () => {}, record: async () => {}, onProgress: () => {} },
    );
    if (result.outcome === "Failed") throw new Error(result.log.join("\n"));
  },
  startMeasuring: async () => {
    measured = { cpu: process.cpuUsage(), ticks: monitorEventLoopDelay({ resolution: TICK_MS }) };
    measured.ticks.enable();
  },
  stopMeasuring: async (): Promise<Usage> => {
    measured.ticks.disable();
    const { user, system } = process.cpuUsage(measured.cpu);
    return { cpuSeconds: (user + system) / 1e6, delayMs: Math.max(0, measured.ticks.max / 1e6 - TICK_MS) };
  },
});
