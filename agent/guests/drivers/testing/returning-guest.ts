/**
 * Runs on a kernel of its own. A guest with a busy TCP connection moves from this network namespace to the host `away`
 * and back. Prints the connection's fate, without and with the agent's preparation.
 */
import { execFileSync, spawn } from "node:child_process";
import { localHost } from "../../../host/index.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { acceptReturningConnections } from "../machine/migration/connection-tracking.ts";

/** The rule of kube-proxy's chain KUBE-FORWARD. User-mode Linux has no nftables for IP. */
const RULE = "-m conntrack --ctstate INVALID -j DROP";
const IPTABLES = '"$DEBIAN_ROOT/usr/sbin/iptables-legacy"';
const BYTES = 100_000;
const WITHIN_MS = 120_000;

const sh = (script: string): string => execFileSync("sh", ["-ec", script], { encoding: "utf8" });
const socat = (namespace: string, ...args: string[]) => spawn("ip", ["netns", "exec", namespace, "socat", ...args]);
const dropped = (): number => Number(/-c (\d+) \d+ -j DROP/.exec(sh(`${IPTABLES} -v -S FORWARD`))?.[1]);

function move(from: string, to: string): void {
  sh(`ip -n ${from} link set tap netns ${to}; ip -n ${to} link set tap master br0 up
    for each in lan home away; do ip -n $each link set br0 type bridge fdb_flush; done`);
}

async function thereAndBack(port: number, prepare?: () => Promise<void>): Promise<string> {
  using _server = socat("guest", `TCP-LISTEN:${port}`, "EXEC:cat");
  using client = socat("lan", "-", `TCP:192.0.2.2:${port},forever,interval=0.1`);
  let missing = 0;
  client.stdout.on("data", (data: Buffer) => {
    missing -= data.length;
  });
  const echo = (givesUp = () => false) => {
    missing += BYTES;
    client.stdin.write(Buffer.alloc(BYTES));
    return until("the echo", () => missing === 0 || givesUp(), WITHIN_MS);
  };
  await echo();
  move("home", "away");
  await echo();
  await prepare?.();
  const before = dropped();
  move("away", "home");
  await echo(() => prepare === undefined && dropped() > before + 2);
  return missing === 0 ? "survives" : "dropped";
}

sh(`ip netns attach home $$; for each in lan away guest; do ip netns add $each; done
  for each in lan home away; do ip -n $each link add br0 up type bridge; done
  for host in home away; do
    ip -n lan link add to-$host master br0 up type veth peer uplink netns $host
    ip -n $host link set uplink master br0 up
    ip netns exec $host ${IPTABLES} -A FORWARD ${RULE}
  done
  ip link add name tap master br0 up type veth peer eth0 netns guest; ip -n guest link set eth0 up
  ip -n lan address add 192.0.2.1/24 dev br0; ip -n guest address add 192.0.2.2/24 dev eth0`);
process.stdout.write(`unprepared: ${await thereAndBack(7001)}\n`);
process.stdout.write(`prepared: ${await thereAndBack(7002, () => acceptReturningConnections(localHost()))}\n`);
