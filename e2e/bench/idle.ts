/** Measures the cost of an idle cluster on its hosts: processor time, memory and started processes. */

import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, labProcesses, labUp } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { measure, measureParts, type PartUse } from "./processes.ts";
import { median } from "./statistics.ts";
import { machine, megabytes, number, printTable } from "./table.ts";

const LAB = "bench-idle";
const QUORATE_WITHIN_MS = 180_000;
/** How long to wait until everything that only the start needs has ended. */
const SETTLE_MS = 60_000;
/** The limits of each part: percent of a processor, and megabytes. */
const TARGETS: Readonly<Record<string, readonly [cpu: string, rss: string]>> = {
  corosync: ["unasked + 0.5", ""],
  keeper: ["", "50"],
  agent: ["1", "90"],
};
const LEFT_OUT = ["Guest", "HAGroup", "HAResource", "ReplicationJob"];

export async function idle(options: { seconds: number }): Promise<void> {
  const progress = (line: string) => process.stderr.write(`    ${line}\n`);
  const lab = await labUp({ hosts: 3, name: LAB, onReset: { reboot: false, delaySeconds: 0 }, progress });
  try {
    await systemClock.sleep(SETTLE_MS);
    const bare = await started(lab, options.seconds, async () => systemClock.sleep(options.seconds * 1000));
    const installed = await Installed.install(lab, { progress });
    await installed.applyExamples((object) => (LEFT_OUT.includes(object.kind) ? undefined : object));
    await installed.untilQuorate(QUORATE_WITHIN_MS);
    await systemClock.sleep(SETTLE_MS);
    let parts: PartUse[] = [];
    const asked = await started(lab, options.seconds, async () => {
      parts = await measureParts(labProcesses(lab.name), options.seconds);
      return;
    });
    const corosync = await measureCorosync(lab, options.seconds);
    const unasked = await withoutQuorate(lab, () => measureCorosync(lab, options.seconds));
    const part = (name: string, uses: readonly PartUse[]) => [
      name,
      number(median(uses.map((use) => use.cpuPercent)), 2),
      TARGETS[name]?.[0] ?? "",
      megabytes(median(uses.map((use) => use.rssBytes))),
      TARGETS[name]?.[1] ?? "",
      uses.some((use) => use.startedAny) ? "some" : "none",
    ];
    printTable(
      `idle: three hosts without guests, medians over ${options.seconds} s; ${machine()}`,
      ["on each host", "CPU %", "below", "RSS MB", "below", "processes and threads started/s"],
      [
        part("corosync that nobody asks", unasked),
        part("corosync", corosync),
        part(
          "keeper",
          parts.filter((use) => use.part === "keeper"),
        ),
        part(
          "agent",
          parts.filter((use) => use.part === "agent"),
        ),
        ["a host before Quorate is on it", "", "", "", "", number(median(bare), 2)],
        ["the host", "", "", "", "", number(median(asked), 2)],
      ],
    );
  } finally {
    await lab.down();
  }
}

/** One result for each corosync of the lab. */
export async function measureCorosync(lab: Lab, seconds: number): Promise<PartUse[]> {
  return measure(labProcesses(lab.name), seconds, (command) =>
    /(^|\/)corosync\0/.test(command) ? "corosync" : undefined,
  );
}

/** Stops the keepers, which are not armed, and freezes the agents meanwhile. */
async function withoutQuorate<T>(lab: Lab, work: () => Promise<T>): Promise<T> {
  const agents = (await measureParts(labProcesses(lab.name), 0)).filter((use) => use.part === "agent");
  const signal = (name: NodeJS.Signals) => {
    for (const { pid } of agents) process.kill(pid, name);
  };
  signal("SIGSTOP");
  try {
    for (const host of lab.hosts) await host.run("systemctl", ["stop", "quorate-keeper.service"]);
    return await work();
  } finally {
    for (const host of lab.hosts) await host.run("systemctl", ["start", "quorate-keeper.service"]);
    signal("SIGCONT");
  }
}

/** Started processes and threads per second on each host, counted by the id of its newest process. */
async function started(lab: Lab, seconds: number, meanwhile: () => Promise<void>): Promise<number[]> {
  // The processes of the measurement itself.
  const own = await Promise.all(lab.hosts.map(async (host) => -(await newest(host)) + (await newest(host))));
  const before = await Promise.all(lab.hosts.map(newest));
  const from = systemClock.elapsedMs();
  await meanwhile();
  const passed = (systemClock.elapsedMs() - from) / 1000 || seconds;
  const after = await Promise.all(lab.hosts.map(newest));
  return after.map((value, i) => Math.max(0, value - (before[i] ?? 0) - (own[i] ?? 0)) / passed);
}

async function newest(host: LabHost): Promise<number> {
  const { stdout } = await host.run("cat", ["/proc/loadavg"]);
  return Number(stdout.trim().split(" ").at(-1));
}
