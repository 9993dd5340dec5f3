import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabCgroups } from "./cgroups.ts";
import type { LabHost } from "./host.ts";
import type { Lab } from "./lab.ts";

/**
 * The hosts of a lab share a kernel, so each sees the load of all in /proc/stat and /proc/meminfo. This gives each host
 * the figures of its own processes, as LXCFS does, until its next boot. @returns what ends the updates
 */
export async function showOwnLoads(lab: Lab): Promise<() => void> {
  const updates = await Promise.all(lab.hosts.map((host) => showOwnLoad(lab, host)));
  const timer = setInterval(() => {
    for (const update of updates) update();
  }, 500);
  return () => clearInterval(timer);
}

async function showOwnLoad(lab: Lab, host: LabHost): Promise<() => void> {
  const root = await host.livePath("/");
  const cpu = join(new LabCgroups(lab.name).unified(host.name), "cpu.stat");
  const [stat, meminfo] = [readFileSync("/proc/stat", "utf8"), readFileSync("/proc/meminfo", "utf8")];
  // Numbers of one width are written in place, so no reader sees a short file.
  const wide = (value: number) => String(Math.round(value)).padStart(14);
  const update = (flag = "r+") => {
    const pids = readdirSync(join(root, "proc")).filter((name) => /^\d+$/.test(name));
    const used = pids.reduce((sum, pid) => sum + numberIn(join(root, "proc", pid, "status"), "RssAnon:"), 0);
    const available = `MemAvailable: ${wide(numberIn("/proc/meminfo", "MemTotal:") - used)} kB`;
    const ticks = `cpu ${wide(numberIn(cpu, "usage_usec") / 10_000)} 0 0 0 0 0 0 0 0 0`;
    writeFileSync(join(root, "run/own-stat"), stat.replace(/^cpu .*/, ticks), { flag });
    writeFileSync(join(root, "run/own-meminfo"), meminfo.replace(/^MemAvailable:.*/m, available), { flag });
  };
  update("w");
  for (const name of ["stat", "meminfo"]) await host.run("mount", ["--bind", `/run/own-${name}`, `/proc/${name}`]);
  return update;
}

/** 0 for a process that has ended. */
function numberIn(file: string, key: string): number {
  try {
    return Number(new RegExp(`^${key}\\s+(\\d+)`, "m").exec(readFileSync(file, "utf8"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}
