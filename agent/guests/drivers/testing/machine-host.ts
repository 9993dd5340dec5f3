import { spawn } from "node:child_process";
import { globSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { podHost } from "../../../host/index.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { Guests } from "../guests.ts";
import { type Machine, QmpClient } from "../machine/index.ts";
import { runtimeFolder } from "../names.ts";
import { activateVolumes } from "../volumes.ts";
import { withFakeSystemd } from "./index.ts";
import { testMachine } from "./machines.ts";

const SETUP = `mount -t tmpfs tmpfs /run; mount -m -t tmpfs -o mode=755 pool /run/pool
mount -m -t tmpfs -o mode=755 state /var/lib/quorate; mkdir -m 755 /var/lib/quorate/images`;
const NETWORK = `mount -t sysfs sysfs /sys
mknod -m 666 /run/tun c 10 200; mount --bind /run/tun /dev/net/tun
for bridge in br0 br1; do ip link add $bridge up type bridge; done`;
const WITHIN_MS = 300_000;

/** The folder of the lab's tiny Linux guest, if it is built. */
export function tinyImages(): string | undefined {
  const cache = process.env.QUORATE_CACHE ?? join(homedir(), ".cache/quorate");
  return globSync(join(cache, "lab-guests/tiny-*/tiny-agent.raw"))
    .map(dirname)
    .toSorted((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs)
    .at(-1);
}

/** The tiny Linux guest. It has a shell on its console. */
export function tinyMachine(spec: Machine["spec"] = {}): Machine {
  const boot = { image: "tiny.raw", kernel: "tiny-vmlinux", initrd: "tiny-initrd" };
  const volumes = [{ storage: "pool", vmid: 100, volume: "root", sizeBytes: 2 ** 26 }];
  return testMachine({ volumes, spec: { ...boot, commandLine: "console=ttyS0 quiet mitigations=off", ...spec } });
}

/**
 * An isolated host for the machine lab/web1, with bridges br0 and br1, storage `pool`, and the files in `images`.
 * @param network `Shared` uses this process's network namespace, without the bridges
 */
export async function machineHost(images?: string, network: "Private" | "Shared" = "Private") {
  const [options, setUp] = network === "Private" ? [["--net"], [SETUP, NETWORK]] : [[], [SETUP]];
  const script = [...setUp, "exec sleep infinity"].join("\n");
  const unshare = ["unshare", "--mount", ...options, "--propagation", "private", "sh", "-ec", script];
  const holder = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...unshare], { stdio: "ignore" });
  await until("the namespaces", () => readFileSync(`/proc/${holder.pid}/comm`, "utf8").trim() === "sleep", WITHIN_MS);
  const host = withFakeSystemd(podHost(Number(holder.pid)));
  const sh = async (line: string) => (await host.run("sh", ["-ec", line], { timeoutMs: WITHIN_MS })).stdout.trim();
  if (images !== undefined) await sh(`cp --sparse=always ${images}/* /var/lib/quorate/images`);
  const pool = openStorage(host, { name: "pool", type: "Directory", path: "/run/pool" });
  const agent = (options: { onEvent?: () => void } = {}) =>
    new Guests({ ...options, host, storage: () => pool, accelerator: "TCG", translationBufferMiB: 64 });
  const [guests, folder] = [agent(), runtimeFolder(testMachine())];
  const consoleText = async () => String(await host.readFile(`${folder}/console.log`));
  let lines = 0;
  return {
    host,
    sh,
    guests,
    /** Creates a `Guests` without in-memory state, as after an agent restart. */
    agent,
    async disks(guest: Machine) {
      await guests.provision(guest, new Set(guest.volumes.map(({ volume }) => volume)));
      return activateVolumes(host, guest, () => pool);
    },
    async qmp(command: string, args?: Record<string, unknown>) {
      using client = await QmpClient.connect(host.path(folder), "qmp.sock", { timeoutMs: WITHIN_MS });
      return await client.command(command, args, WITHIN_MS);
    },
    untilBooted: () => until("the guest's boot", async () => (await consoleText()).includes("READY"), WITHIN_MS),
    /** Runs a shell line in the tiny guest, and returns its output. */
    async inGuest(line: string): Promise<string> {
      const mark = ++lines;
      const printed = async () => new RegExp(`<${mark}<(.*?)>${mark}>`, "s").exec(await consoleText())?.[1];
      const serial = await guests.console(testMachine())?.connect(testMachine(), "Serial");
      serial?.resume().write(`echo "<"${mark}"<$(${line} 2>&1)>"${mark}">"\n`);
      await until(line, async () => (await printed()) !== undefined, WITHIN_MS).finally(() => serial?.destroy());
      return (await printed()) ?? "";
    },
    async [Symbol.asyncDispose]() {
      await guests.stop(testMachine(), { timeoutSeconds: 0 }).finally(() => holder.kill("SIGKILL"));
    },
  };
}
