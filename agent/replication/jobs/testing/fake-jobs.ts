import type { Guest, ReplicationJob } from "../../../../crds/index.ts";
import { type Clock, systemClock } from "../../../../lib/clock.ts";
import type { KubeClient } from "../../../../lib/kube/index.ts";
import { processLog } from "../../../../lib/log.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { GuestLocks, TransferSlots } from "../../../runtime/index.ts";
import { JobRunner } from "../job-runner.ts";
import { FakeCopies, root } from "./jobs.ts";

export interface FakeJobsOptions {
  readonly node: string;
  readonly namespace: string;
  readonly client: KubeClient;
  readonly jobs: () => readonly ReplicationJob[];
  readonly guest: (name: string) => Guest | undefined;
  /** How long a run takes to send its bytes. */
  readonly sendMs: () => number;
  readonly clock?: Clock;
}

/** A real `JobRunner`, with real status writes, on fake storages and targets. */
export function jobRunnerWithFakes(options: FakeJobsOptions): JobRunner {
  const { clock = systemClock, sendMs } = options;
  const copies = new Map<string, FakeCopies>();
  const of = (guest: string, target: string): FakeCopies => {
    const key = `${guest}.${target}`;
    const known = copies.get(key) ?? new FakeCopies();
    copies.set(key, known);
    known.madeAt = Math.floor(clock.wallMs() / 1000);
    known.calls.length = 0;
    known.beforePiece = () => clock.sleep(sendMs());
    return known;
  };
  return new JobRunner({
    ...options,
    clock,
    log: Object.assign(processLog("bench"), { level: "silent" }),
    cluster: () => undefined,
    nodes: () => [],
    volumes: () => [root],
    storage: () => undefined,
    parts: async (target, guest) => {
      const played = of(guest.metadata.name, target);
      return {
        host: new FakeHost(),
        storage: () => played.driver(),
        target: played.client(target),
        quiesce: async () => async () => undefined,
      };
    },
    locks: new GuestLocks(clock),
    isRemovalConfirmed: async () => true,
    slots: new TransferSlots(() => Infinity),
  });
}
