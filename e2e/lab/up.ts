import { mkdirSync, readFileSync } from "node:fs";
import { systemClock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import { toolNames } from "../../lib/kube/testing/control-plane/index.ts";
import { cacheFolder, ensureBinaries, type Progress, type ToolName, withLock } from "../tools/index.ts";
import { LabCgroups } from "./cgroups.ts";
import { assembleContainer } from "./container.ts";
import { ensurePauseImage } from "./container-images.ts";
import { type DebianRelease, ensureDebianRoot, releaseNamed } from "./debian-root.ts";
import { startForwarder } from "./forward.ts";
import { ensureGoProgram } from "./go-program.ts";
import { ensureGuestImages, GUEST_IMAGES } from "./guest-images.ts";
import { type HostParts, hostPrograms, makeHostFiles, makeLayer, mountHost } from "./host-files.ts";
import { ensureControlPlaneImages, runKubeadm } from "./kubeadm.ts";
import { findLab, hardwareOf, Lab } from "./lab.ts";
import { insidePrefix, startHolder } from "./namespace.ts";
import { createNetwork } from "./network.ts";
import { apiAddresses, joinNode, nodesReady, startControlPlane, writeMachineKubeconfig } from "./nodes.ts";
import { addKernelToLayer, assembleHost, installHostPackage } from "./own-kernel/install.ts";
import { ensureOwnKernel } from "./own-kernel/kernel.ts";
import { ensureHostPackages } from "./packages.ts";
import { requireLab } from "./requirements.ts";
import { startServers } from "./servers.ts";
import {
  type AgentMode,
  type ControlPlaneMode,
  claimLab,
  hostNames,
  type KernelMode,
  kernelNamed,
  type LabRecord,
  layout,
  MAX_HOSTS,
  writeRecord,
} from "./state.ts";
import { tearDown } from "./tear-down.ts";
import { type OnReset, setOnReset } from "./watchdog.ts";

export interface LabOptions {
  /** How many hosts, n1 to nN. */
  hosts: number;
  /** Distinguishes concurrent labs. Default: "lab". */
  name?: string;
  /** With DaemonSet (default), the hosts are Kubernetes nodes. With SystemdUnit, they have no kubelet. */
  agent?: AgentMode;
  /** Runs kube-proxy on each host. By default, only the API server's Service is reachable. */
  services?: boolean;
  /** Default: `external`. `hosts` runs kubeadm on the first three, which takes minutes. `none` needs SystemdUnit. */
  controlPlane?: ControlPlaneMode;
  /** With `own`, each host runs Debian 13's kernel, with ZFS. Default: QUORATE_LAB_KERNEL, or `shared`. */
  kernel?: KernelMode;
  /** The hosts' Debian release. Default: QUORATE_LAB_DEBIAN, or 13. */
  debian?: DebianRelease;
  /** What happens after a watchdog reset. Default: reboot after 3 s. */
  onReset?: OnReset;
  /** Extra Debian packages for the hosts. Their services are disabled. */
  packages?: readonly string[];
  /** Receives progress messages. Default: standard error. */
  progress?: Progress;
}

/**
 * Starts a lab's hosts and control plane, after removing a dead lab of the same name. The first call installs and
 * builds for minutes; later ones take 10 to 20 s for three hosts. The lab outlives this process: call `lab.down()`.
 * @throws QuorateError `user` LabExists; `environment` if a part is unavailable or fails to start, after cleaning up
 */
export async function labUp(options: LabOptions): Promise<Lab> {
  const progress = options.progress ?? ((line) => process.stderr.write(`${line}\n`));
  const record = newRecord(options);
  requireLab();
  await ensureHostPackages(progress);
  const parts = await ensureParts(record, options, progress);
  const onWait = (holder: number) => progress(`process ${holder} works on lab "${record.name}"; waiting for it`);
  return withLock(`${cacheFolder("labs")}/${record.name}.lock`, onWait, async () => {
    if (findLab(record.name) !== undefined) {
      const how = `use it, or end it with: quorate lab down --name ${record.name}`;
      throw new QuorateError("LabExists", `lab "${record.name}" is up; ${how}`);
    }
    if (await tearDown(record.name)) progress(`cleaned up what was left of lab "${record.name}"`);
    try {
      return await bringUp(record, parts, options.onReset ?? { reboot: true, delaySeconds: 3 }, progress);
    } catch (error) {
      if (process.env.QUORATE_LAB_KEEP !== "1") await tearDown(record.name);
      throw error;
    }
  });
}

function newRecord(options: LabOptions): LabRecord {
  const { hosts, name = "lab", agent = "DaemonSet", services = false, controlPlane = "external" } = options;
  if (!Number.isInteger(hosts) || hosts < 1 || hosts > MAX_HOSTS) {
    throw new QuorateError("InvalidHosts", `${hosts} hosts: give a number from 1 to ${MAX_HOSTS}`);
  }
  if (controlPlane === "hosts" && (agent !== "DaemonSet" || services)) {
    throw new QuorateError(
      "NotSupported",
      "--control-plane hosts works neither with --agent SystemdUnit nor with --services",
    );
  }
  const { kernel = kernelNamed(process.env.QUORATE_LAB_KERNEL ?? "shared") } = options;
  if (kernel === "own" && (controlPlane === "hosts" || debianOf(options) !== 13))
    throw new QuorateError(
      "NotSupported",
      "--kernel own works neither with --control-plane hosts nor with --debian 12",
    );
  layout(name); // refuses a bad name before minutes of building
  return { name, hosts, agent, services, controlPlane, kernel, createdAt: new Date().toISOString() };
}

function debianOf({ debian }: LabOptions): DebianRelease {
  return debian ?? releaseNamed(process.env.QUORATE_LAB_DEBIAN ?? "13");
}

function programsOf(record: LabRecord): ToolName[] {
  return [...toolNames(true), ...hostPrograms(record), "helm"];
}

async function ensureParts(record: LabRecord, options: LabOptions, progress: Progress): Promise<HostParts> {
  // Debian's installer uses one core, and waits for the network.
  const [programs, debianRoot] = await Promise.all([
    ensureBinaries(programsOf(record), progress),
    ensureDebianRoot(progress, debianOf(options), options.packages, record.kernel),
  ]);
  return {
    programs,
    hardware:
      record.kernel === "own"
        ? { kernel: await ensureOwnKernel(progress) }
        : { watchdog: await ensureGoProgram("watchdog", progress) },
    debianRoot,
    guestImages: await ensureGuestImages(progress),
    containerImages: {
      pause: await ensurePauseImage(),
      ...(record.controlPlane === "hosts" && (await ensureControlPlaneImages(programs))),
    },
  };
}

async function bringUp(record: LabRecord, parts: HostParts, onReset: OnReset, progress: Progress): Promise<Lab> {
  const began = systemClock.elapsedMs();
  const tell = (what: string) => progress(`${((systemClock.elapsedMs() - began) / 1000).toFixed(1)} s  ${what}`);
  const files = layout(record.name);
  const cgroups = new LabCgroups(record.name);
  claimLab(record);
  cgroups.create();
  const holder = await startHolder(files, cgroups);
  const { kubectl = "kubectl", helm = "helm" } = parts.programs;
  writeRecord({ ...record, holder, kubectl, helm });
  const inside = insidePrefix(holder, cgroups);
  await createNetwork(inside, record.hosts);
  startServers(files, inside);
  mkdirSync(files.lxc, { recursive: true });
  mkdirSync(files.shared, { recursive: true });
  makeLayer(record, files, parts, Object.values(GUEST_IMAGES));
  const { hardware } = parts;
  if ("kernel" in hardware) await addKernelToLayer(files, hardware.kernel);
  tell("network and disks");

  const startHost = async (host: string, index: number): Promise<void> => {
    await makeHostFiles(record, files, host, index + 1);
    setOnReset(files.host(host), onReset);
    await mountHost(files, inside, parts.debianRoot, host);
    const slot = { lab: record.name, host, number: index + 1, files, cgroups, holder, inside };
    if ("kernel" in hardware) await assembleHost(slot, parts.debianRoot, hardware.kernel);
    else await assembleContainer(slot, hardware.watchdog);
    await hardwareOf(record, slot).powerOn();
    tell(`${host} has power`);
  };
  const starting = record.controlPlane === "external" ? startControlPlane(record.name, inside, progress) : undefined;
  await all([Promise.resolve(starting), ...hostNames(record.hosts).map(startHost)]);
  const external = await starting;
  const complete: LabRecord = { ...record, holder, kubectl, helm };
  const lab = new Lab(complete, holder, external);
  if (record.controlPlane !== "none") {
    complete.apiPort = await startForwarder(inside, apiAddresses(record), files.log("forwarder"));
    const kubeconfig = external ? readFileSync(external.kubeconfig, "utf8") : await runKubeadm(lab.hosts, tell);
    writeMachineKubeconfig(kubeconfig, files, complete.apiPort);
    writeRecord(complete);
    tell("control plane");
  }
  if ("kernel" in hardware) {
    await installHostPackage(files, lab.hosts);
    tell(`quorate-host is installed, on Linux ${await lab.host("n1").output("uname", ["-r"])}`);
  }

  if (record.agent === "DaemonSet") {
    if (external) await all(lab.hosts.map((host) => joinNode(external, host, record.services === true)));
    await nodesReady(lab);
  } else {
    await all(lab.hosts.map((host) => host.waitUntilBooted()));
  }
  tell(`${record.hosts} hosts are ready`);
  return lab;
}

/** Waits for all promises to settle, so that no work overlaps a cleanup, then throws the first error. */
export async function all(work: readonly Promise<unknown>[]): Promise<void> {
  const failed = (await Promise.allSettled(work)).find((result) => result.status === "rejected");
  if (failed !== undefined) throw failed.reason;
}
