/**
 * The mainboard of a host with its own kernel: a program that boots the kernel, and handles reboots and resets. It ends
 * when the host is off.
 *
 * usage: node board.ts LAB HOST
 */
import { spawn } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { systemClock } from "../../../lib/clock.ts";
import { LabCgroups } from "../cgroups.ts";
import { layout } from "../state.ts";
import type { OnReset } from "../watchdog.ts";

/** The kernel's last message, by the reason for its end. */
const ENDS = {
  off: /reboot: (Power down|System halted)/,
  reboot: /reboot: Restarting system/,
  softdog: /softdog: Initiating system reboot/,
  sysrq: /sysrq: Resetting/,
};
type End = keyof typeof ENDS | "panic";

const [lab = "", host = ""] = process.argv.slice(2);
const own = layout(lab).host(host);
const cgroups = new LabCgroups(lab);

async function runKernel(): Promise<End> {
  const command = JSON.parse(readFileSync(own.kernelCommand, "utf8")) as string[];
  const [program = "", ...args] = [...cgroups.enter(host), ...command];
  // The kernel signals its process group when it ends.
  const kernel = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], detached: true });
  // A panic can leave processes that hold the console open.
  const killRest = () => void cgroups.killHost(host);
  kernel.once("exit", killRest);
  try {
    for await (const line of createInterface({ input: kernel.stdout })) {
      appendFileSync(own.console, `${line}\n`);
      for (const [end, message] of Object.entries(ENDS)) if (message.test(line)) return end as End;
    }
    return "panic";
  } finally {
    kernel.off("exit", killRest);
  }
}

function record(event: string, by: End): void {
  appendFileSync(own.watchdogLog, `${JSON.stringify({ time: new Date().toISOString(), event, by })}\n`);
}

for (;;) {
  const end = await runKernel();
  const isReset = end !== "off" && end !== "reboot";
  if (isReset) record("expired", end);
  await cgroups.killHost(host);
  if (end === "off") break;
  if (!isReset) continue;
  record("killed", end);
  const { reboot, delaySeconds } = JSON.parse(readFileSync(own.onReset, "utf8")) as OnReset;
  if (!reboot) break;
  await systemClock.sleep(delaySeconds * 1000);
  record("started", end);
}
