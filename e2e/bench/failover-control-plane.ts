/**
 * What it costs when the lost host also has the etcd leader, the leading controller and the API server in use: the same
 * losses in a lab with an external control plane, and in one with kubeadm's on the hosts.
 */

import { labUp, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { concentrate, pullPlug, untilHealthy } from "../scenarios/own-control-plane.ts";
import { hostOf, installSharedGuest, SHARED, untilOnline } from "../scenarios/shared-guest.ts";
import { Timeline, untilRecovered } from "../scenarios/timeline.ts";
import { witnessOf } from "../scenarios/twice.ts";
import { LOSSES, type Loss, loseHosts, printRecoveries, type Recovery } from "./losses.ts";
import { machine } from "./table.ts";

const LOSSES_COMPARED: readonly Loss[] = [{ ...LOSSES.power, begin: pullPlug }, LOSSES.cut];
const progress = (line: string) => process.stderr.write(`    ${line}\n`);

export async function failoverByControlPlane({ runs }: { runs: number }): Promise<void> {
  const rows = [...(await measure("external", runs)), ...(await measure("hosts", runs))];
  printRecoveries(`failover by control plane: seconds from the fault, ${runs} runs each; ${machine()}`, rows);
}

async function measure(controlPlane: "external" | "hosts", runs: number): Promise<string[][]> {
  const onReset = { reboot: false, delaySeconds: 0 };
  await using lab = await labUp({ hosts: 3, name: "planes", controlPlane, onReset, progress });
  const installed = await installSharedGuest(lab);
  const rows = await loseHosts({ losses: LOSSES_COMPARED, runs, progress }, (loss) => lose(loss, installed));
  return rows.map(([fault, ...figures]) => [`${controlPlane}: ${fault}`, ...figures]);
}

/** @throws Error when the guest ran twice */
async function lose(loss: Loss, installed: Installed): Promise<Recovery> {
  const { lab } = installed;
  for (const host of lab.hosts.filter((each) => !each.isOn())) {
    await host.heal();
    await host.powerOn();
  }
  const isOwn = lab.record.controlPlane === "hosts";
  if (isOwn) await untilHealthy(installed);
  else for (const host of lab.hosts) await untilOnline(installed, host);
  const host = await (isOwn ? concentrate(installed) : hostOf(installed));
  const timeline = new Timeline(loss.what);
  await loss.begin(host);
  await untilRecovered(installed, host, timeline, 180_000);
  await waitFor(() => !host.isOn(), 30_000, `${host.name} to be reset`);
  if (witnessOf(lab, SHARED).twice !== undefined) throw new Error(`${loss.what}: the guest ran twice`);
  const [ordered = Infinity, runs = Infinity] = timeline.moments.map(({ seconds }) => seconds);
  return { ordered, runs, wasReset: true };
}
