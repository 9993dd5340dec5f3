import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { whyNoLab } from "./requirements.ts";
import { run } from "./run.ts";
import { waitFor } from "./wait.ts";
import { Wan, wanAddress } from "./wan.ts";

test("the link between two sites delays, limits, and can be cut", { skip: whyNoLab() ?? false }, async (t) => {
  const namespace = async () => {
    const holder = spawn("unshare", ["--net", "sh", "-c", "echo; exec cat"]);
    t.after(() => holder.kill());
    await once(holder.stdout, "data");
    return holder.pid ?? 0;
  };
  const wan = new Wan([await namespace(), await namespace()]);
  const cable = await wan.start("/dev/null", { roundTripMs: 50, megabits: 16 });
  t.after(() => process.kill(cable.pid));
  const ping = (seconds: number) => run([...wan.inside(1), "busybox", "ping", "-c1", `-W${seconds}`, wanAddress(2)]);
  assert.ok(Number(/time=([\d.]+)/.exec((await ping(20)).stdout)?.[1]) >= 50);

  const received = run([...wan.inside(2), "socat", "-u", "TCP-LISTEN:9000", "-"]);
  const send = [...wan.inside(1), "socat", "-u", "-", `TCP:${wanAddress(2)}:9000`];
  const began = systemClock.elapsedMs();
  await waitFor(() => run(send, { input: "x".repeat(2e6) }), 20_000, "the listener");
  assert.equal((await received).stdout.length, 2e6);
  assert.ok(systemClock.elapsedMs() - began > 950);
  assert.ok((await wan.sentBytes(1)) > 2e6);

  await wan.cut();
  await assert.rejects(ping(1), /100% packet loss/);
  await wan.heal();
  await ping(20);
});
