/** Measures how long the Nth host takes to join, and what corosync costs at rest with so many. */

import { systemClock } from "../../lib/clock.ts";
import { labUp } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { measureCorosync } from "./idle.ts";
import { median } from "./statistics.ts";
import { machine, megabytes, number, printTable } from "./table.ts";

/** After a change, keepers and agents ask corosync more than they do at rest. */
const SETTLE_MS = 8_000;

export async function joins({ hosts, seconds }: { hosts: number; seconds: number }): Promise<void> {
  const progress = (line: string) => process.stderr.write(`    ${line}\n`);
  await using lab = await labUp({ hosts, name: "bench-joins", progress });
  const installed = await Installed.install(lab, { progress });
  const isFirst = ({ kind }: { kind: string }) => kind === "Namespace" || kind === "Cluster";
  await installed.applyExamples((object) => (isFirst(object) ? object : undefined));
  const rows: string[][] = [];
  for (const { name, number: count } of lab.hosts) {
    const began = systemClock.elapsedMs();
    const until = async (object: string, what: string) => {
      await installed.kubectl(["wait", object, `--for=${what}`, "--timeout=300s"], { timeoutMs: 310_000 });
      return number((systemClock.elapsedMs() - began) / 1000);
    };
    await installed.addNodes([name]);
    const member = await until(`clusternode/${name}`, "condition=Member");
    await until(`clusternode/${name}`, "jsonpath={.status.votes}=1");
    const done = await until("cluster/lab", "condition=ConfigInSync");
    await systemClock.sleep(SETTLE_MS);
    const uses = await measureCorosync(lab, seconds);
    const cost = [
      number(median(uses.map((use) => use.cpuPercent)), 2),
      megabytes(median(uses.map((use) => use.rssBytes))),
    ];
    rows.push([`${count}`, member, done, ...cost]);
    progress(`${name} has joined`);
  }
  printTable(
    `joins: from kubectl apply of one ClusterNode; corosync at rest, medians of the hosts over ${seconds} s; ${machine()}`,
    ["hosts", "member after s", "all count its vote after s", "corosync CPU %", "RSS MB"],
    rows,
  );
}
