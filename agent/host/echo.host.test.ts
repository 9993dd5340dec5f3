import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

const skip = process.getuid?.() !== 0 && "needs root for a network of its own";

test("a ping is answered over IPv4 and IPv6, and its time does not include the wait until it is read", { skip }, () => {
  const program = `
    import { setTimeout } from "node:timers/promises";
    import { openEcho } from "${import.meta.resolve("./shared-port.ts")}";
    const found = [];
    for (const [local, remote] of [["127.0.0.1", "127.0.0.2"], ["::1", "::1"], ["192.0.2.1", "192.0.2.2"]]) {
      const echo = openEcho({ local, remote });
      // The kernel begins to note times a moment after it was asked to.
      const trips = [];
      for (let i = 0; i < 6; i++) trips.push(echo.ping()), await setTimeout(100);
      found.push(trips.filter((ms) => ms !== undefined));
    }
    console.log(JSON.stringify(found));`;
  const script =
    'ip link set lo up; ip link add none up type veth peer other; ip address add 192.0.2.1/24 dev none; exec "$@"';
  const node = [process.execPath, "--input-type=module", "-e", program];
  const printed = execFileSync("unshare", ["--net", "sh", "-ec", script, "-", ...node], { encoding: "utf8" });
  const [four = [], six = [], nobody = []] = JSON.parse(printed) as number[][];
  assert.deepEqual([four.length, six.length, nobody.length], [5, 5, 0]);
  assert.ok(Math.min(...four) < 100 && Math.min(...six) < 100, printed);
});
