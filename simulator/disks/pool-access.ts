import { QuorateError } from "../../lib/errors.ts";
import type { Disk } from "../host/disk.ts";
import type { Process } from "../process.ts";
import type { Pool } from "./pool.ts";

/** The duration of a storage change. Not zero, so that a crash can fall between two changes. */
const CHANGE_MS = 20;
/** The time to copy a whole volume within a host. */
const COPY_MS = 2_000;
/** The timeout of a storage command that hangs on a suspended pool. */
const COMMAND_TIMEOUT_MS = 30_000;

/** An agent's access to a simulated pool. It adds the delays and errors of real storage commands. */
export class PoolAccess {
  readonly pool: Pool;
  readonly agent: Process;
  /** The host's file system. */
  readonly files: Disk;

  constructor(pool: Pool, agent: Process, files: Disk) {
    this.files = files;
    this.pool = pool;
    this.agent = agent;
  }

  /** Access to another pool of the same host. */
  on(storage: string): PoolAccess {
    return new PoolAccess(this.pool.world.pool(this.pool.node, storage), this.agent, this.files);
  }

  /** Returns the pool, waiting while it is suspended. @throws QuorateError StorageMissing, CommandTimeout */
  async read(): Promise<Pool> {
    const { pool, agent } = this;
    if (!agent.runs) await agent.sleep(1);
    for (let waited = 0; pool.state === "Suspended"; waited += 1000) {
      if (waited >= COMMAND_TIMEOUT_MS) throw new QuorateError("CommandTimeout", `${pool.storage} does not answer`);
      await agent.sleep(1000);
    }
    if (pool.state === "Missing") throw new QuorateError("StorageMissing", `${pool.storage} is not on ${pool.node}`);
    return pool;
  }

  async change(): Promise<Pool> {
    await this.agent.sleep(CHANGE_MS);
    const pool = await this.read();
    pool.world.onChange();
    return pool;
  }

  /** Waits for as long as copying a volume takes. */
  copy(signal?: AbortSignal): Promise<void> {
    return this.agent.sleep(COPY_MS, signal);
  }

  /** Simulates the delay of a pool write that needs free space. @throws QuorateError NoSpace if the pool is full */
  async allocate(): Promise<Pool> {
    const pool = await this.change();
    if (pool.state === "Full") throw new QuorateError("NoSpace", `${pool.storage} on ${pool.node} is full`);
    return pool;
  }
}
