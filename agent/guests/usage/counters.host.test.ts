import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { it } from "node:test";
import { podHost } from "../../host/index.ts";
import { guestPorts, hostCards, interfaceCounters, processCounters } from "./counters.ts";

const skip = process.getuid?.() !== 0 || !existsSync("/usr/bin/socat") ? "needs root and socat" : false;
const MIB = 1024 * 1024;

/**
 * PID 1 of a host. Its child writes a file and ends. Then it holds a tap, as QEMU does, and the host sends a packet to
 * that.
 */
const HOST = `
mount -t sysfs sysfs /sys; ip link add br0 type bridge; ip link add eth0 type veth peer name q100n0
dd if=/dev/zero of="$1/disk" bs=1M count=3 conv=fsync status=none
socat -u TUN:192.0.2.1/24,tun-name=vnet7,up OPEN:/dev/null & tap=$!
until ip route | grep -q vnet7; do sleep 0.05; done
head -c 1000 /dev/zero | socat -u - UDP-SENDTO:192.0.2.2:9
echo $tap; read _`;

it("the counters are those of a real kernel", { skip }, async (t) => {
  const folder = mkdtempSync("/var/tmp/quorate-counters-");
  const unshare = ["--mount", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", HOST, "sh", folder];
  const holder = spawn("unshare", unshare, { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => {
    holder.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  });
  const tapPid = Number(String(await Promise.race([once(holder.stdout, "data"), once(holder, "exit")])));
  const host = podHost(Number(readFileSync(`/proc/${holder.pid}/task/${holder.pid}/children`, "utf8")));

  const [, written] = await processCounters(host, { mainPid: 1, pids: [1] });
  assert.ok(written >= 3 * MIB && written < 4 * MIB, `${written}`);
  const interfaces = await interfaceCounters(host);
  const names = [...interfaces.keys()];
  const [received, sent] = interfaces.get("vnet7");
  assert.ok(received === 0 && sent >= 1000, `${received} received, ${sent} sent`);
  assert.deepEqual(await guestPorts(host, { spec: { machine: { driver: "Libvirt" } } }, tapPid, names), ["vnet7"]);
  assert.deepEqual(await guestPorts(host, { spec: {}, status: { vmid: 100 } }, 1, names), ["q100n0"]);
  assert.deepEqual(
    (await hostCards(host, names)).filter((name) => /^(eth|br|lo|q|vnet)/.test(name)),
    ["eth0"],
  );
});
