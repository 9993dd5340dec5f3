/**
 * Load in the guests' slice. It is native, because an emulated machine could saturate neither the disk nor the memory
 * of its host.
 */
import assert from "node:assert/strict";
import { availableParallelism } from "node:os";
import { type Lab, type LabHost, limitMemory } from "../lab/index.ts";

const FILE = "/var/tmp/load";
/** The limit of the guests' slice, which `check` asks for. */
const GUEST_BYTES = 2 ** 30;
/** The host keeps as much again for its page cache. */
const FREE_BYTES = 2 * GUEST_BYTES;

const LOADS = {
  cpu: `for i in $(seq ${2 * availableParallelism()}); do sha256sum /dev/zero & done; wait`,
  disk: `while :; do dd if=/dev/zero of=${FILE} bs=1M count=256 conv=fsync status=none; done`,
  // It grows until the kernel kills it.
  memory: "exec tail /dev/zero",
};

/** Saturates CPU, memory and disk of each host during the work. */
export async function saturated(lab: Lab, work: () => Promise<void>): Promise<void> {
  const limits = lab.hosts.map((host) => limitMemory(lab, host, FREE_BYTES));
  try {
    for (const host of lab.hosts) await startLoads(host);
    await work();
    for (const host of lab.hosts) {
      const log = await host.output("journalctl", ["--unit=load-memory", "--output=cat"], { timeoutMs: 120_000 });
      assert.match(log, /status=9\/KILL/, `the guests of ${host.name} never ran out of memory`);
    }
  } finally {
    for (const host of lab.hosts.filter((each) => each.isOn())) {
      await host.run("systemctl", ["stop", "load-*"], { timeoutMs: 120_000 });
      await host.run("rm", ["-f", FILE]);
    }
    for (const lift of limits) lift();
  }
}

async function startLoads(host: LabHost): Promise<void> {
  await host.run("systemctl", ["set-property", "quorate.slice", `MemoryMax=${GUEST_BYTES}`], { timeoutMs: 120_000 });
  // The address space is limited in case the host's limit fails: the memory is this machine's.
  const properties = ["Restart=always", "RestartSec=10", `LimitAS=${2 * FREE_BYTES}`];
  for (const [name, script] of Object.entries(LOADS)) {
    const unit = [`--unit=load-${name}`, "--collect", "--slice=quorate-guests.slice"];
    const settings = properties.map((property) => `--property=${property}`);
    await host.run("systemd-run", [...unit, ...settings, "sh", "-c", script], { timeoutMs: 120_000 });
  }
}
