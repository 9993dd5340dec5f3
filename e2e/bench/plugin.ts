/** How long a call of the plugin takes, beside kubectl's own list, on a real API server. */
import { join } from "node:path";
import { execa } from "execa";
import { startApi } from "../../crds/testing/index.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { largeCluster, putAll } from "../../plugin/ui/testing/objects.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const namespace = "lab";
const CALLS = ["get guests", "quorate status", "quorate version --client"];

/** @param bin the folder with kubectl-quorate, such as that of an installed package */
export async function plugin({
  guests,
  runs,
  bin,
}: {
  guests: number;
  runs: number;
  bin: string | undefined;
}): Promise<void> {
  await using undo = new AsyncDisposableStack();
  const plane = undo.adopt(await startApi(), (started) => started.stop());
  const { kubeconfig, binaries } = plane;
  await plane.kubectl(["create", "namespace", namespace]);
  await putAll(
    KubeClient.fromKubeconfig(kubeconfig, { timeoutMs: 60_000 }),
    namespace,
    largeCluster(3, guests, guests),
  );
  const env = { KUBECONFIG: kubeconfig, PATH: `${bin ?? join(import.meta.dirname, "../../bin")}:${process.env.PATH}` };
  const times = CALLS.map((): number[] => []);
  // The calls take turns, so that other load slows each alike. The first round fills the caches of both programs.
  for (let run = 0; run <= runs; run++)
    for (const [index, call] of CALLS.entries()) {
      const { durationMs } = await execa(binaries.kubectl ?? "kubectl", [...call.split(" "), "-n", namespace], { env });
      if (run > 0) times[index]?.push(durationMs);
    }
  const usual = median(times[0] ?? []);
  printTable(
    `plugin: 3 hosts, ${guests} guests under HA with a copy each, ${runs} runs; ${machine()}`,
    ["", "median, ms", "best, ms", "to kubectl get"],
    times.map((each, index) => [
      `kubectl ${CALLS[index]}`,
      number(median(each), 0),
      number(Math.min(...each), 0),
      number(median(each) / usual, 2),
    ]),
  );
}
