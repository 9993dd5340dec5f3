import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "../../../../lib/errors.ts";
import { ManualClock } from "../../../../lib/kube/testing/index.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { MachineSupport } from "./support.ts";

const QEMU = "qemu-system-x86_64";

function answers(major: number): string {
  const returned = {
    "query-version": { qemu: { major, minor: 0, micro: 0 } },
    "query-machines": [],
    "query-cpu-definitions": [],
  };
  return Object.entries(returned)
    .map(([id, answer]) => JSON.stringify({ id, return: answer }))
    .join("\n");
}

test("QEMU is started again only after it was installed or replaced, or while it fails", async () => {
  using host = new FakeHost().on([], new QuorateError("CommandNotFound", "no such command"));
  const clock = new ManualClock();
  const support = new MachineSupport({ host, clock });
  const hourLater = async () => {
    await clock.advance(3_600_000);
    host.commands.length = 0;
    return [(await support.observe()).version, host.commands.length > 0];
  };
  await support.observe();
  assert.deepEqual(await hourLater(), [undefined, false]);
  await host.writeFileAtomic(`/usr/bin/${QEMU}`, "", { mode: 0o755 });
  assert.deepEqual(await hourLater(), [undefined, true]);
  host.on([QEMU], answers(9));
  assert.deepEqual(await hourLater(), ["9.0.0", true]);
  assert.deepEqual(await hourLater(), ["9.0.0", false]);
  await host.on([QEMU], answers(10)).writeFileAtomic(`/usr/local/bin/${QEMU}`, "", { mode: 0o755 });
  assert.deepEqual(await hourLater(), ["10.0.0", true]);
});

test("a TPM is reported only after swtpm has passed a trial, which is repeated until it does", async () => {
  using host = new FakeHost().on([], new QuorateError("CommandNotFound", "no such command"));
  const support = new MachineSupport({ host, clock: new ManualClock() });
  const hasTpm = async () => (await support.observe(0)).tpm;
  const denied = { exitCode: 1, stderr: "swtpm: Could not open UnixIO socket: Permission denied" };
  await host.on(["swtpm"], denied).writeFileAtomic("/usr/bin/swtpm", "", { mode: 0o755 });
  assert.equal(await hasTpm(), false);
  host.on(["swtpm"], "");
  assert.deepEqual([await hasTpm(), await hasTpm()], [true, true]);
  assert.equal(host.commands.filter((command) => command.startsWith("swtpm")).length, 2);
  assert.deepEqual(await host.folders.list("/run/quorate/guests"), []);
});
