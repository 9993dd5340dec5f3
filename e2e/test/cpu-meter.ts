/**
 * Loaded into the process of each test file. At its exit it appends what it and the children that it waited for have
 * used to the file `$QUORATE_COSTS`. Daemons, such as the hosts of a lab, are not its children.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";

const TICKS_PER_SECOND = 100;
const costs = process.env.QUORATE_COSTS;
const file = process.argv[1];

if (costs !== undefined && file?.endsWith(".test.ts") && existsSync("/proc/self/stat")) {
  process.once("exit", () => {
    const stat = readFileSync("/proc/self/stat", "utf8");
    // utime, stime, cutime and cstime of proc_pid_stat(5).
    const ticks = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11, 15);
    const cpuSeconds = ticks.reduce((sum, each) => sum + Number(each), 0) / TICKS_PER_SECOND;
    appendFileSync(costs, `${JSON.stringify({ file, cpuSeconds, seconds: process.uptime() })}\n`);
  });
}
