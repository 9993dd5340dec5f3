import type { Lab, LabHost } from "../lab/index.ts";

/** The pod is replaced, because a kubelet waits for minutes before it restarts one that was killed often. */
export async function killAgent(host: LabHost, lab: Lab): Promise<void> {
  await host.run("pkill", ["-KILL", "-f", "quorate.mjs agent"], { exitCodes: [0, 1] });
  const agent = ["-l", "app.kubernetes.io/component=agent", `--field-selector=spec.nodeName=${host.name}`];
  await lab.kubectl(["delete", "pod", "-n", "quorate-system", ...agent, "--grace-period=1", "--wait=false"]);
}
