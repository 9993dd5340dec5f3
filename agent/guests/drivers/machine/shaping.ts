/**
 * Limits the bandwidth of guests' tap and veth devices with `tc`. Linux shapes only a device's egress, which is the
 * traffic to the guest. So traffic from the guest is redirected through an ifb device, and shaped there.
 */
import type { Host } from "../../../host/index.ts";

const TIMEOUT_MS = 15_000;
const NET = "/sys/class/net";
/** The smallest `burst` of a `tc` rate limit. It must exceed the largest packet that segmentation offload produces. */
const LEAST_BURST_BYTES = 128 * 1024;

/** Limits a device's bandwidth in each direction. Without `bytesPerSecond`, removes the limit. */
export async function shape(host: Host, device: string, bytesPerSecond: number | undefined): Promise<void> {
  const run = (command: string, ...args: string[]) => host.run(command, args, { timeoutMs: TIMEOUT_MS });
  const remove = (qdisc: string) =>
    host.run("tc", ["qdisc", "del", "dev", device, qdisc], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 2] });
  const shaper = shaperOf(device);
  const hasShaper = await host.folders.isThere(`${NET}/${shaper}`);
  if (bytesPerSecond === undefined) {
    if (!hasShaper) return;
    for (const qdisc of ["ingress", "root"]) await remove(qdisc);
    return removeShaper(host, device);
  }
  if (!hasShaper) await run("ip", "link", "add", "name", shaper, "type", "ifb");
  await run("ip", "link", "set", "dev", shaper, "addrgenmode", "none").catch(() => {});
  await run("ip", "link", "set", "dev", shaper, "up");
  const burst = Math.min(2 ** 26, Math.max(LEAST_BURST_BYTES, Math.ceil(bytesPerSecond / 50)));
  const bucket = ["tbf", "rate", `${bytesPerSecond * 8}bit`, "burst", String(burst), "limit", String(3 * burst)];
  for (const each of [shaper, device]) await run("tc", "qdisc", "replace", "dev", each, "root", ...bucket);
  await remove("ingress");
  await run("tc", "qdisc", "add", "dev", device, "ingress");
  const all = ["protocol", "all", "u32", "match", "u32", "0", "0"];
  await run(
    "tc",
    "filter",
    "add",
    "dev",
    device,
    "parent",
    "ffff:",
    ...all,
    "action",
    "mirred",
    "egress",
    "redirect",
    "dev",
    shaper,
  );
}

export async function removeShaper(host: Host, device: string): Promise<void> {
  if (await host.folders.isThere(`${NET}/${shaperOf(device)}`))
    await host.run("ip", ["link", "delete", "dev", shaperOf(device)], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
}

/** Removes the ifb devices that are left over when a container's veth disappears. */
export async function removeIdleShapers(host: Host): Promise<void> {
  const names = await host.folders.list(NET);
  for (const name of names.filter((each) => /^q\d+i\d+$/.test(each))) {
    const device = name.replace("i", "n");
    if (!names.includes(device)) await removeShaper(host, device);
  }
}

function shaperOf(device: string): string {
  return device.replace("n", "i");
}
