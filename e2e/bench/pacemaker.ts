/** As `failover.ts`, with hosts that have Pacemaker and SBD in place of Quorate. */

import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, labUp } from "../lab/index.ts";
import { TICK, tickRanTwice, tickStartedOn, writeTickService } from "../scenarios/tick-service.ts";
import { type Loss, loseHosts, lossesNamed, printRecoveries, type Recovery } from "./losses.ts";
import {
  joinPacemaker,
  lastOrder,
  type Members,
  PACEMAKER_PACKAGES,
  pacemakerVersions,
  startPacemaker,
  untilSettled,
} from "./pacemaker-hosts.ts";
import { machine } from "./table.ts";

/** After this time, a run counts as not recovered. */
const RECOVERED_WITHIN_MS = 180_000;

/** @param options.losses keys of `LOSSES`. @param options.hosts two get a QDevice */
export async function failoverOfPacemaker(options: {
  runs: number;
  hosts: number;
  losses: readonly string[];
}): Promise<void> {
  const { runs, hosts } = options;
  const losses = lossesNamed(options.losses);
  const progress = (line: string) => process.stderr.write(`    ${line}\n`);
  const lab = await labUp({
    hosts: Math.max(hosts, 3),
    name: "pacemakers",
    agent: "SystemdUnit",
    onReset: { reboot: false, delaySeconds: 0 },
    packages: PACEMAKER_PACKAGES,
    debian: 12,
    progress,
  });
  try {
    const members = { name: lab.name, hosts: lab.hosts.slice(0, hosts), arbiter: lab.hosts[hosts] };
    await writeTickService(lab);
    await startPacemaker(members, { tick: TICK.replace(".service", "") });
    const rows = await loseHosts({ losses, runs, progress }, (loss) => lose(loss, lab, members));
    const versions = await pacemakerVersions(lab);
    printRecoveries(
      `failover-pacemaker: seconds from the fault, ${runs} runs each on ${hosts} hosts, ${versions}; ${machine()}`,
      rows,
    );
  } finally {
    await lab.down();
  }
}

/** Loses the host of the service once, and brings it back. @throws Error when the service ran twice */
async function lose(loss: Loss, lab: Lab, members: Members): Promise<Recovery> {
  const host = lab.host(tickStartedOn(lab) ?? "");
  // The path contains the pid of the host's init, so it reveals a reboot that SBD made without the watchdog.
  const boot = await host.livePath("/");
  const began = systemClock.wallMs() / 1000;
  await loss.begin(host);
  const to = await recoveredOn(lab, host);
  const runs = to === undefined ? Number.POSITIVE_INFINITY : systemClock.wallMs() / 1000 - began;
  const ordered = to === undefined ? Number.POSITIVE_INFINITY : (await lastOrder(to)) - began;
  const wasReset = !host.isOn() || (await host.livePath("/")) !== boot;
  if (tickRanTwice(lab)) throw new Error(`${loss.what}: the service ran twice`);
  await host.heal();
  await host.powerOn();
  await loss.end?.(host);
  await joinPacemaker(members, host);
  await untilSettled(members);
  return { ordered, runs, wasReset };
}

/** Waits until the service has a process on another host. @returns undefined when it has none in time */
async function recoveredOn(lab: Lab, lost: LabHost): Promise<LabHost | undefined> {
  const began = systemClock.elapsedMs();
  while (systemClock.elapsedMs() - began < RECOVERED_WITHIN_MS) {
    const to = tickStartedOn(lab);
    if (to !== undefined && to !== lost.name) return lab.host(to);
    await systemClock.sleep(100);
  }
  return undefined;
}
