/** One cluster on a real kube-apiserver, with the release build of the controllers and fake agents. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type LocalControlPlane, startLocalControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { AuditLog } from "./audit-log.ts";
import { BenchChild } from "./child.ts";
import { installApi, untilSettled } from "./many-clusters.ts";
import type { Losses } from "./many-clusters-agents.ts";
import { namespaces, nodeNames, type WorldSize } from "./many-clusters-objects.ts";
import type { ProcessUse } from "./processes.ts";
import { ShippedControllers } from "./shipped-controllers.ts";

const WARM_UP_MS = 30_000;

export interface PlayedCluster {
  readonly namespace: string;
  readonly controlPlane: LocalControlPlane;
  readonly client: KubeClient;
  readonly audit: AuditLog;
  readonly controllers: ShippedControllers;
  /** The controllers' resource use before any cluster existed. */
  readonly empty: ProcessUse;
  /** Silences the last node, and waits until its guests are recovered. */
  loseNode(): Promise<Losses>;
}

/** Figures of a cluster whose runs fail are worthless. Never resolves. @throws QuorateError NotSteady */
async function rejectFailedJobs(hosts: BenchChild): Promise<never> {
  throw new QuorateError("NotSteady", await hosts.ask<string>("firstFailure"));
}

/** Runs `work` when the cluster is Ready and all of its services run. Ends everything afterwards. */
export async function withPlayedCluster(
  size: Omit<WorldSize, "clusters" | "renewalSeconds" | "hosts">,
  work: (cluster: PlayedCluster) => Promise<void>,
): Promise<void> {
  const world: WorldSize = { ...size, clusters: 1, renewalSeconds: 2, hosts: true };
  const [namespace = ""] = namespaces(world);
  const folder = mkdtempSync(join(tmpdir(), "quorate-bench-"));
  const controlPlane = await startLocalControlPlane({ audit: true });
  const { kubeconfig } = controlPlane;
  const running: { stop(): Promise<void> }[] = [controlPlane];
  const child = (name: string, args: readonly string[]) => {
    const options = { log: join(folder, `${name}.log`) };
    const started = new BenchChild(new URL(`./${name}.ts`, import.meta.url), args, options);
    running.unshift(started);
    return started;
  };
  try {
    await installApi(controlPlane);
    const controllers = await ShippedControllers.start(folder, kubeconfig);
    running.unshift(controllers);
    await systemClock.sleep(WARM_UP_MS);
    const empty = controllers.use();
    const client = KubeClient.fromKubeconfig(kubeconfig, { timeoutMs: 60_000, userAgent: "bench" });
    const agents = child("many-clusters-agents", [JSON.stringify(world), kubeconfig]);
    await agents.ask("populate");
    process.stderr.write(`    populated; logs in ${folder}\n`);
    await untilSettled(world, agents, client);
    const hosts = child("played-hosts", [namespace, kubeconfig, ...nodeNames(world)]);
    await hosts.ask("begin");
    const audit = new AuditLog(controlPlane.auditLog ?? "");
    const loseNode = () => agents.ask<Losses>("lose", { clusters: 1, proofMs: 0 });
    const cluster = { namespace, controlPlane, client, audit, controllers, empty, loseNode };
    await Promise.race([work(cluster), rejectFailedJobs(hosts)]);
  } finally {
    for (const each of running) await each.stop();
  }
  rmSync(folder, { recursive: true });
}
