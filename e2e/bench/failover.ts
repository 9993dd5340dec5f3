/** Measures a guest's downtime for each kind of host failure, repeatedly in one lab. */

import { HA_RESOURCES } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { installRelease } from "../compatibility/release.ts";
import { type Lab, labUp, waitFor } from "../lab/index.ts";
import type { Installed, Manifest } from "../lab/installed/index.ts";
import { hostOf, installSharedGuest, SHARED, untilOnline } from "../scenarios/shared-guest.ts";
import { witnessOf } from "../scenarios/twice.ts";
import { LOSSES, type Loss, loseHosts, lossesNamed, printRecoveries, type Recovery } from "./losses.ts";
import { machine, number } from "./table.ts";

/** Faults after which the host still renews its Lease, and so must not be reset. */
const LIVES_ON: readonly Loss[] = [LOSSES.network, LOSSES.corosync];
const RECOVERED_WITHIN_MS = 120_000;
/** Time for the hosts to become idle after the installation or a boot. */
const SETTLE_MS = 20_000;
const PAIR = { folder: "examples/two-hosts", hosts: ["n1", "n2"], values: ["qnetd.enabled=true"] };

/**
 * @param options.losses keys of `LOSSES`.
 * @param options.timings of the Cluster's spec.
 * @param options.hosts two get a QDevice
 * @param options.release a commit to measure instead of this checkout
 */
export async function failover(options: {
  runs: number;
  hosts: number;
  losses: readonly string[];
  timings: object;
  release: string | undefined;
}): Promise<void> {
  const { runs, hosts, release } = options;
  const losses = lossesNamed(options.losses);
  const progress = (line: string) => process.stderr.write(`    ${line}\n`);
  const isPair = hosts === 2;
  const onReset = { reboot: false, delaySeconds: 0 };
  const lab = await labUp({ hosts: isPair ? 3 : hosts, services: isPair, name: "failovers", onReset, progress });
  try {
    const withTimings = (object: Manifest) =>
      object.kind === "Cluster" ? { ...object, spec: { ...object.spec, ...options.timings } } : object;
    const install = release === undefined ? undefined : () => installRelease(lab, release, isPair ? PAIR.values : []);
    const installed = await installSharedGuest(lab, withTimings, isPair ? PAIR : {}, install);
    const untilWhole = async () => {
      for (const host of lab.hosts.slice(0, hosts)) await untilOnline(installed, host);
      if (isPair) await installed.untilCondition("QDeviceConnected", RECOVERED_WITHIN_MS);
    };
    const rows = await loseHosts({ losses, runs, progress }, async (loss) => {
      await untilWhole();
      await systemClock.sleep(SETTLE_MS);
      return lose(loss, lab, installed);
    });
    const { recoveryBound } = (await installed.cluster()).status?.timings ?? {};
    const bound = number((recoveryBound?.milliseconds ?? 0) / 1000);
    printRecoveries(
      `failover: seconds from the fault, ${runs} runs each on ${hosts} hosts, bound ${bound} s; ${machine()}`,
      rows,
    );
  } finally {
    await lab.down();
  }
}

/**
 * Loses the host of the guest once, and brings it back.
 * @throws Error when the guest ran twice, or a host was reset that must not be
 */
async function lose(loss: Loss, lab: Lab, installed: Installed): Promise<Recovery> {
  const host = await hostOf(installed);
  // Polling with kubectl would take a core from the hosts.
  const client = KubeClient.fromKubeconfig(lab.kubeconfig);
  const began = systemClock.elapsedMs();
  const seconds = () => (systemClock.elapsedMs() - began) / 1000;
  await loss.begin(host);
  const to = await waitFor(
    async () => {
      const { nodeName: node, state } =
        (await client.get(HA_RESOURCES, { namespace: "lab", name: "web1" }))?.status ?? {};
      return state === "Started" && node !== host.name && node;
    },
    RECOVERED_WITHIN_MS,
    `web1 to be recovered from ${host.name}`,
    { intervalMs: 100 },
  );
  const ordered = seconds();
  await installed.untilRunning("web1", RECOVERED_WITHIN_MS, to);
  const runs = seconds();
  const wasReset = !host.isOn();
  if (wasReset === LIVES_ON.includes(loss))
    throw new Error(`${loss.what}: ${host.name} was ${wasReset ? "" : "not "}reset`);
  if (witnessOf(lab, SHARED).twice !== undefined) throw new Error(`${loss.what}: the guest ran twice`);
  await host.heal();
  if (wasReset) await host.powerOn();
  await loss.end?.(host);
  return { ordered, runs, wasReset };
}
