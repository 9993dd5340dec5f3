/** A machine with KVM and Quorate's two Debian packages. Its API server and controllers run outside. */
import { spawn } from "node:child_process";
import { closeSync, cpSync, mkdirSync, mkdtempDisposableSync, openSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { RELEASE_NAMESPACE, startApiWithAccess } from "../../../charts/quorate/testing.ts";
import { writeAgentPackage, writeHostDeb } from "../../../hack/packaging/index.ts";
import type { ControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import type { Progress } from "../../tools/index.ts";
import { ensureGuestImages, ensureHostPackages, writeCompressedKernel } from "../index.ts";
import { makeSecondDisk } from "./disk-image.ts";
import { Machine, SECOND_DISK } from "./machine.ts";
import { NETWORK } from "./qemu-arguments.ts";

export const NAMESPACE = "lab";
export const NODE = "n1";
/** A mounted btrfs. */
export const STORAGE_PATH = "/srv/guests";
/** Any step can take minutes under emulation. */
export const STEP_MS = 900_000;

/** The server's certificate has the name `kubernetes`. */
const PREPARE = `card=$(ls /sys/class/net | grep ^e)
ip address add ${NETWORK.machine} dev "$card"
ip link set "$card" up
echo ${NETWORK.server} kubernetes >>/etc/hosts
ip link add br0 up type bridge vlan_filtering 1
truncate -s 4G /srv/btrfs.raw
mkfs.btrfs -q /srv/btrfs.raw
mount --mkdir /srv/btrfs.raw ${STORAGE_PATH}
dpkg --force-unsafe-io --install ${SECOND_DISK}/*.deb
install -D -m 0644 -t /var/lib/quorate/images ${SECOND_DISK}/images/*`;

/** Types `$2` into the console of the guest `$1`, and stays connected until its log has `$3`. */
const TYPE = `cd "/run/quorate/guests/${NAMESPACE}.$1"
until grep -q "READY boot=" console.log; do sleep 1; done
{ printf '%s\\n' "$2"; until grep -q "$3" console.log; do sleep 1; done; } | socat - UNIX-CONNECT:console.sock`;

export interface KvmHost {
  readonly machine: Machine;
  readonly api: ControlPlane;
}

/** Returns when the agent's unit has started. There is no Cluster yet. Everything ends with `made`. */
export async function startKvmHost(made: AsyncDisposableStack, progress: Progress): Promise<KvmHost> {
  await ensureHostPackages(progress);
  const folder = made.use(mkdtempDisposableSync(join(tmpdir(), "quorate-kvm-"))).path;
  const secondDisk = await makePackageDisk(folder, progress);
  const api = made.use(await startApiWithAccess());
  await api.kubectl(["create", "namespace", NAMESPACE]);
  const serverPort = Number(new URL(api.url).port);
  const machine = await Machine.start({ name: "kvm", purpose: "KVM", secondDisk, serverPort, progress });
  made.defer(() => machine.end());
  progress("installing the packages in the machine");
  await machine.mountSecondDisk();
  await shell(machine, PREPARE);
  await machine.write("/etc/quorate/kubeconfig", await agentKubeconfig(api));
  await startControllers(api, join(dirname(machine.console), "kvm.controllers.log"), made);
  // The machine has resumed at the time of its first boot, when no certificate was valid yet.
  await machine.run(["date", "--set", new Date().toISOString()]);
  await shell(machine, "systemctl enable --now quorate-agent");
  return { machine, api };
}

/** @returns what the script printed on the host */
export async function shell(machine: Machine, script: string, ...args: string[]): Promise<string> {
  // Each poll takes processor time from the script.
  const options = { timeoutMs: STEP_MS, intervalMs: 1_500 };
  return (await machine.run(["sh", "-ec", script, "sh", ...args], options)).stdout.trim();
}

/** Waits for the boot of a tiny guest, and runs a line in its shell. @returns what the line printed */
export async function inGuest(machine: Machine, guest: string, line: string): Promise<string> {
  const mark = crypto.randomUUID().slice(0, 8);
  // The quotes keep the echo of the typed line from matching.
  const shown = await shell(machine, TYPE, guest, `echo ${mark}"<"; ${line}; echo ">"${mark}`, `>${mark}`);
  return (new RegExp(`${mark}<(.*)>${mark}`, "s").exec(shown)?.[1] ?? shown).replaceAll("\r", "").trim();
}

async function makePackageDisk(folder: string, progress: Progress): Promise<string> {
  const [files, disk] = [join(folder, "files"), join(folder, "packages.raw")];
  mkdirSync(files);
  cpSync(await ensureGuestImages(progress), join(files, "images"), { recursive: true });
  await writeCompressedKernel(join(files, "images"));
  await writeHostDeb(files);
  await writeAgentPackage(files);
  await makeSecondDisk(files, disk);
  return disk;
}

async function agentKubeconfig(api: ControlPlane): Promise<string> {
  const file = await api.kubeconfigFor({ name: `quorate:agent:${NAMESPACE}:${NODE}`, groups: ["quorate:agents"] });
  await api.kubectl(["config", "set-context", "--current", `--namespace=${NAMESPACE}`], { kubeconfig: file });
  return readFileSync(file, "utf8").replace(api.url, `https://kubernetes:${NETWORK.port}`);
}

async function startControllers(api: ControlPlane, log: string, made: AsyncDisposableStack): Promise<void> {
  const kubeconfig = await api.kubeconfigFor({
    name: `system:serviceaccount:${RELEASE_NAMESPACE}:quorate-controllers`,
  });
  const program = join(import.meta.dirname, "../../../bin/quorate");
  const command = [program, "controllers", "--kubeconfig", kubeconfig, "--metrics-port", "0"];
  const output = openSync(log, "w");
  // The controllers record the addresses of API servers in TMPDIR, and must not find those of another run.
  const env = { ...process.env, TMPDIR: dirname(kubeconfig) };
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { env, stdio: ["ignore", output, output] });
  closeSync(output);
  made.defer(() => void child.kill("SIGKILL"));
}
