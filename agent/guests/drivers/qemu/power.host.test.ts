/** Pauses, sleep and shutdown of the tiny guest with its guest agent, on real QEMU. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { ensureGuestImages } from "../../../../e2e/lab/index.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { runtimeFolder } from "../names.ts";
import { machineHost, tinyMachine } from "../testing/machine-host.ts";

const WITHIN_MS = 120_000;
/** On a busy host, the timer check of an emulated kernel can fail and panic. */
const commandLine = "console=ttyS0 quiet mitigations=off no_timer_check";
const guest = tinyMachine({ image: "tiny-agent.raw", agent: "Enabled", commandLine });
const LOG = `${runtimeFolder(guest)}/console.log`;

describe("a machine with a guest agent", { skip: process.getuid?.() !== 0 && "needs root" }, () => {
  let node, agent;
  const reconcile = () => agent.reconcile(guest, {});
  const guestSeconds = async () => Number(await node.inGuest("date +%s"));

  async function boot() {
    await agent.start(guest, { disks: await node.disks(guest) });
    await node.untilBooted();
    await until("the guest agent", async () => (await reconcile()).agentAnswers, WITHIN_MS);
  }

  async function assertShutsDown() {
    await agent.stop(guest, { timeoutSeconds: WITHIN_MS / 1000 });
    assert.match(await node.sh(`cat ${LOG}; rm ${LOG}`), /Power down/);
  }

  before(async () => {
    node = await machineHost(await ensureGuestImages(() => {}));
    agent = node.agent({ onEvent: () => {} });
    await boot();
  });
  after(async () => {
    agent.close();
    await node[Symbol.asyncDispose]();
  });

  test("has its clock advanced after a pause, but not otherwise, and never set back", async () => {
    const afterPause = async () => {
      await (await agent.quiesce({ ...guest, spec: {} }, "Pause"))();
      await reconcile();
      return guestSeconds();
    };
    const now = Math.floor(Date.now() / 1000);
    await node.inGuest(`ln -s /bin/hwclock /sbin; date -s @${now - 86_400}`);
    await reconcile();
    assert.ok((await guestSeconds()) < now);
    await until("the right time", async () => Math.abs((await afterPause()) - now) < 3600, WITHIN_MS);
    await node.inGuest(`date -s @${now + 86_400}`);
    assert.ok((await afterPause()) >= now + 86_400);
  });

  test("cannot enter S3, and the power button ends its lighter sleep and shuts it down", async () => {
    assert.equal(await node.inGuest("cat /sys/power/mem_sleep"), "[s2idle]");
    await node.inGuest("dmesg -n 8; { sleep 2; echo mem >/sys/power/state; } >/dev/null 2>&1 & true");
    await until(
      "its sleep",
      async () => String(await node.host.readFile(LOG)).includes("Suspending console"),
      WITHIN_MS,
    );
    // The guest agent refuses, because the guest has no /sbin/shutdown.
    await assertShutsDown();
  });

  test("is shut down by its guest agent if it ignores the power button", async () => {
    await boot();
    const prepare = "echo '#!/bin/sh' >/sbin/shutdown; echo poweroff >>/sbin/shutdown; chmod +x /sbin/shutdown";
    assert.equal(
      await node.inGuest(`${prepare}; echo disable >/sys/firmware/acpi/interrupts/ff_pwr_btn && echo deaf`),
      "deaf",
    );
    await assertShutsDown();
  });
});
