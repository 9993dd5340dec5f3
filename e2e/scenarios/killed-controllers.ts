import { readFileSync } from "node:fs";
import { COROSYNC_CONFIG } from "../../crds/index.ts";
import { CONFIG_MAPS, KubeClient, WatchCache } from "../../lib/kube/index.ts";
import { type Lab, labProcesses } from "../lab/index.ts";
import { NAMESPACE } from "../lab/installed/index.ts";

/**
 * Kills all controllers each time they publish a step of a procedure, for as long as the work takes. So each step is
 * made by other controllers than the one before it.
 * @returns how many steps there were
 */
export async function withControllersKilled(lab: Lab, work: () => Promise<void>): Promise<number> {
  const kills: Promise<unknown>[] = [];
  const stateNow = () => published.get(`${NAMESPACE}/${COROSYNC_CONFIG}`)?.data?.state ?? "";
  let state: string | undefined;
  const onChange = (): void => {
    if (state === undefined || state === stateNow()) return;
    state = stateNow();
    kills.push(killControllers(lab));
  };
  const client = KubeClient.fromKubeconfig(lab.kubeconfig);
  const published = new WatchCache({ client, type: CONFIG_MAPS, namespace: NAMESPACE, name: "steps", onChange });
  await published.start();
  state = stateNow();
  await work().finally(() => published.stop());
  return (await Promise.all(kills)).length;
}

function killControllers(lab: Lab): Promise<unknown> {
  for (const pid of labProcesses(lab.name)) {
    try {
      if (readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("quorate.mjs\0controllers"))
        process.kill(pid, "SIGKILL");
    } catch {
      // The process has exited.
    }
  }
  // Replace the pods to avoid the kubelet's restart backoff.
  const pods = ["pods", "-n", "quorate-system", "-l", "app.kubernetes.io/component=controllers"];
  return lab.kubectl(["delete", ...pods, "--grace-period=1", "--wait=false"]);
}
