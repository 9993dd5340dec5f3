import type { Guest, ReplicationJob } from "../../../../crds/index.ts";
import { withDefaults } from "../../../../crds/testing/validate.ts";
import type { KubeClient } from "../../../../lib/kube/index.ts";
import type { ManualClock } from "../../../../lib/kube/testing/index.ts";
import { processLog } from "../../../../lib/log.ts";
import { GuestLocks, TransferSlots } from "../../../runtime/index.ts";
import type { GuestVolume } from "../../../storage/drivers/index.ts";
import { JobRunner } from "../job-runner.ts";
import type { TwoNodes } from "./index.ts";

/** Jobs with one interval from n1 to n2, on real storages and a manual clock. One sends at a time. */
export class IntervalJobs {
  readonly #jobs = new Map<string, ReplicationJob>();
  readonly #volumes = new Map<string, GuestVolume>();
  readonly #clock: ManualClock;
  readonly #intervalSeconds: number;
  readonly #runner: JobRunner;

  constructor(lab: TwoNodes, clock: ManualClock, intervalSeconds: number) {
    this.#clock = clock;
    this.#intervalSeconds = intervalSeconds;
    const applyStatus = async (_: unknown, { metadata, status }: ReplicationJob) => {
      const job = this.#jobs.get(metadata.name);
      if (job !== undefined) this.#jobs.set(metadata.name, { ...job, status: { ...job.status, ...status } });
      return { metadata, status };
    };
    const status = { nodeName: "n1", lastNodeName: "n1", volumes: [{ name: "root" }] };
    this.#runner = new JobRunner({
      node: "n1",
      namespace: "lab",
      client: { applyStatus } as unknown as KubeClient,
      clock,
      log: Object.assign(processLog("test"), { level: "silent" }),
      jobs: () => [...this.#jobs.values()],
      guest: (name) => ({ metadata: { name }, spec: {}, status }) as Guest,
      cluster: () => undefined,
      nodes: () => ["n1", "n2"],
      volumes: ({ metadata }) => [this.#volumes.get(metadata.name) ?? []].flat(),
      storage: () => lab.n1.storage,
      parts: async () => ({ ...lab.parts(lab.n1, lab.n2), target: lab.client(lab.n1, lab.n2) }),
      locks: new GuestLocks(clock),
      isRemovalConfirmed: async () => true,
      slots: new TransferSlots(() => 1),
    });
  }

  /** Adds a guest with this volume, and its job. */
  add(volume: GuestVolume): void {
    const name = `guest-${volume.vmid}`;
    const spec = { guestName: name, targetNodeName: "n2", intervalSeconds: this.#intervalSeconds, runNow: "first" };
    this.#volumes.set(name, volume);
    this.#jobs.set(name, {
      ...withDefaults("ReplicationJob", { spec }),
      metadata: { name, namespace: "lab", uid: name },
      status: { jobId: `${volume.vmid}-0`, sourceNodeName: "n1", targetNodeName: "n2" },
    } as ReplicationJob);
  }

  /** Advances the clock second by second, and lets each second's runs finish. */
  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.#clock.advance(1_000);
      for (const _ of this.#jobs) {
        this.#runner.tick(new AbortController().signal);
        await this.#runner.idle();
      }
    }
  }
}
