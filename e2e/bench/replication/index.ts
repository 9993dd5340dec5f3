/** Compares replication with other tools: btrfs on this machine, and kernel ZFS in an emulated one. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleProgram, copyNode } from "../../../hack/image/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { run, waitFor } from "../../lab/index.ts";
import { makeSecondDisk } from "../../lab/machines/disk-image.ts";
import { Machine, SECOND_DISK, whyNoMachine } from "../../lab/machines/machine.ts";
import type { Contest } from "./contest.ts";

const LIMIT_MS = 12 * 3_600_000;
const APART = "setpriv --pdeathsig KILL unshare --mount-proc --net --pid --kill-child".split(" ");

/** Prints each table as soon as it is known. */
export async function replication(contest: Contest): Promise<void> {
  const why = whyNoMachine();
  if (why !== undefined) return console.log(`\nreplication on ${contest.type}: not run: ${why}`);
  const folder = mkdtempSync(join(tmpdir(), "quorate-replication-"));
  try {
    const source = (name: string) => join(import.meta.dirname, name);
    await bundleProgram(`${folder}/program`, { contest: source("contest.ts"), agent: source("agent.ts") });
    await copyNode(`${folder}/program`);
    await (contest.type === "ZFS" ? inMachine : here)(folder, contest);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function command(program: string, pools: string, contest: Contest): string[] {
  return [...APART, `${program}/node`, `${program}/lib/contest.mjs`, pools, JSON.stringify(contest)];
}

async function here(folder: string, contest: Contest): Promise<void> {
  // Not installed unasked: sshd would listen on this machine from its next boot on.
  if (!["/usr/bin/btrbk", "/usr/sbin/sshd"].every(existsSync))
    return console.log("\nreplication on Btrfs: not run: install btrbk and openssh-server");
  await run(command(`${folder}/program`, folder, contest), { timeoutMs: LIMIT_MS, onLine: console.log });
}

async function inMachine(folder: string, contest: Contest): Promise<void> {
  const secondDisk = `${folder}/program.raw`;
  await makeSecondDisk(`${folder}/program`, secondDisk);
  const machine = await Machine.start({ name: "bench-replication", purpose: "Bench", secondDisk });
  try {
    await machine.mountSecondDisk();
    // Report through the console, because polling the machine would disturb the measurement.
    const script = `(modprobe zfs && "$@"; echo "bench ended with $?") 2>&1 | while IFS= read -r line; do echo "$line" >/dev/ttyS0; done`;
    const inBackground = ["sh", "-c", `(${script}) >/dev/null 2>&1 &`, "sh"];
    await machine.run([...inBackground, ...command(SECOND_DISK, "/var/tmp", contest)]);
    let shown = 0;
    const exitCode = () => {
      const text = readFileSync(machine.console, "utf8").replaceAll("\r", "");
      process.stdout.write(text.slice(shown));
      shown = text.length;
      return /bench ended with (\d+)/.exec(text)?.[1];
    };
    if ((await waitFor(exitCode, LIMIT_MS, "the end of the bench", { intervalMs: 1_000 })) !== "0")
      throw new QuorateError("ChildFailed", `the bench failed in the machine; see ${machine.console}`);
  } finally {
    await machine.end();
  }
}
