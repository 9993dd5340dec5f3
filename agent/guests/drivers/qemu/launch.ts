import { randomUUID } from "node:crypto";
import { lackingHardware, type MachineAccelerator, type NodeMachines, stateVolumes } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { Disk, GuestKey } from "../driver.ts";
import type {
  GuestUser,
  GuestUsers,
  HostConfinement,
  IncomingMachine,
  LaunchOptions,
  Machine,
  MachineSupport,
  Tpms,
} from "../machine/index.ts";
import {
  checkDefinition,
  holdFromStart,
  makeRuntimeFolder,
  paddedMemory,
  plug,
  requireBridge,
  tapsOf,
} from "../machine/index.ts";
import { guestId, imageFile } from "../names.ts";
import { HostUnits } from "../units.ts";
import { deviceNumber } from "../volumes.ts";
import { makeDeviceNode } from "./device-nodes.ts";
import { planHardware } from "./hardware.ts";
import { qemuArguments, type Setup } from "./qemu-args.ts";
import { writeStarted } from "./started.ts";

/** The file that a machine's unit requires (`ConditionPathExists`), so that only the agent can start the unit. */
export function permitFileOf(guest: GuestKey): string {
  return `${PATHS.startPermits}/${guestId(guest)}.permit`;
}

export interface LaunchParts {
  readonly host: Host;
  readonly support: MachineSupport;
  readonly confinement: HostConfinement;
  readonly users: GuestUsers;
  readonly tpms: Tpms;
  readonly otherNodes: () => readonly (NodeMachines | undefined)[];
  readonly translationBufferMiB: number | undefined;
}

/**
 * Prepares the host for a machine, and starts its systemd unit. All validation precedes `options.beforeLaunch`.
 * @returns in an incoming migration, the TPM state's device file. Do not delete it yet: swtpm opens it later.
 */
export async function launchMachine(
  given: Machine,
  options: LaunchOptions,
  parts: LaunchParts,
): Promise<string | undefined> {
  // Number the tap devices afresh. A migrating machine's definition has the numbers of its source host.
  const guest: Machine = {
    ...given,
    tapNumbers: undefined,
    ...(options.incoming === undefined && { followsSpec: true }),
  };
  const { host, confinement, users, tpms } = parts;
  const { emulator, setup } = await chooseSetup(guest, options, parts);
  const args = qemuArguments(guest, setup);
  const folder = await makeRuntimeFolder(host, guest);
  const as = await chooseUser(guest, folder, setup, parts);
  const root = as.user === undefined;
  const tpm = setup.disks.find(({ volume }) => volume === stateVolumes(guest.spec).tpm);
  const writes = [folder, ...setup.disks.filter((disk) => disk !== tpm).map(({ path }) => path)];
  const reads = setup.media.seed === undefined ? [] : [setup.media.seed];
  const { properties } = await confinement.of({ writes, reads, nodes: as.nodes ?? new Map(), root });
  await writeStarted(host, { ...guest, spec: { ...guest.spec, hardware: setup.hardware } });
  if (setup.isHeld) await holdFromStart(host, guest);
  await plug(host, setup.taps, as.user ?? 0);
  // Exempt the TPM volume's device file from the cleanup after launch: in an incoming migration, swtpm opens it late.
  const lateNode = setup.isIncoming && tpm?.device !== undefined ? tpm.path : undefined;
  if (tpm !== undefined)
    await tpms.start(guest, tpm.path, as.prefix, [
      ...(await confinement.of({ writes: [folder, tpm.path], root })).properties,
      ...(lateNode === undefined ? [] : [`ExecStopPost=+/bin/rm -f ${lateNode}`]),
    ]);
  await options.beforeLaunch?.(setup.hardware);
  options.signal?.throwIfAborted();
  const permit = permitFileOf(guest);
  await host.writeFileAtomic(permit, "", { mode: 0o600, untilReset: true });
  await new HostUnits(host)
    .start({
      name: guest.unit,
      description: `Quorate guest ${guestId(guest)}`,
      folder,
      log: "qemu.log",
      // Only the agent may start this unit, so require a file that the agent creates for each start. The agent also
      // deletes it, since systemd 252 loses a transient unit's privileged ExecStartPre at a daemon-reload.
      properties: [...properties, `ConditionPathExists=${permit}`],
      command: [...as.prefix, emulator, ...args],
    })
    .finally(() => host.removeFile(permit));
  users.started(guest, as);
  return lateNode;
}

async function chooseSetup(
  guest: Machine,
  options: LaunchOptions,
  { host, support, otherNodes, translationBufferMiB }: LaunchParts,
): Promise<{ emulator: string; setup: Setup }> {
  checkDefinition(guest);
  const { offer, ioUring, ioThreads, vhostNet } = await support.require(guest.name, guest.spec);
  const uefi = await support.uefi(guest.name, guest.spec);
  const facts = { own: offer, others: otherNodes(), uefiVariablesBytes: uefi?.variablesBytes, newUuid: randomUUID };
  const { incoming } = options;
  const hardware = (incoming && guest.spec.hardware) ?? planHardware(guest, facts);
  const lacking = lackingHardware(offer, hardware);
  if (lacking !== undefined) throw new QuorateError("StartFailed", `guest "${guest.name}": this node ${lacking}`);
  for (const file of kernelFiles(guest))
    if (!(await host.folders.isThere(file)))
      throw new QuorateError(
        "ImageMissing",
        `guest "${guest.name}": no ${file} on this node; put it there on every node`,
      );
  const taps = await Promise.all(tapsOf(guest).map(async (tap) => ({ ...tap, mtu: await requireBridge(host, tap) })));
  if (incoming !== undefined) requireSame(guest, incoming, offer.accelerator, taps);
  const disks: Disk[] = [];
  for (const disk of options.disks)
    disks.push(disk.device ? { ...disk, path: await makeDeviceNode(host, guest.vmid, "b", disk.device) } : disk);
  const { emulator, accelerator } = offer;
  const backends = { hardware, disks, media: options.media ?? {}, ioUring, ioThreads, vhostNet };
  const same = {
    taps: taps.map((tap) => ({ ...tap, mtu: incoming?.mtus[tap.name] ?? tap.mtu })),
    memoryBytes: incoming?.memoryBytes ?? paddedMemory(guest, accelerator, offer.version),
    isIncoming: incoming !== undefined,
    isHeld: options.isHeld === true,
  };
  return { emulator, setup: { ...backends, ...same, accelerator, translationBufferMiB, uefi } };
}

/** Refuses an incoming migration (LiveUnavailable) if this host has another accelerator or a smaller bridge MTU. */
function requireSame(
  guest: Machine,
  incoming: IncomingMachine,
  accelerator: MachineAccelerator,
  taps: Setup["taps"],
): void {
  const refuse = (why: string) =>
    new QuorateError("LiveUnavailable", `guest "${guest.name}" ${why}, or move it with a restart`);
  if (incoming.accelerator !== accelerator)
    throw refuse(`runs with ${incoming.accelerator}, but this node has ${accelerator}; choose another node`);
  const narrow = taps.find(({ name, mtu }) => mtu < (incoming.mtus[name] ?? 0));
  if (narrow !== undefined)
    throw refuse(
      `has an MTU of ${incoming.mtus[narrow.name]}, but bridge ${narrow.bridge} of this node has ${narrow.mtu}; raise it`,
    );
}

async function chooseUser(guest: Machine, folder: string, setup: Setup, parts: LaunchParts): Promise<GuestUser> {
  const { host, confinement, users } = parts;
  const { disks, media, taps, uefi } = setup;
  const ownNode = async (device: string) => {
    const number = await deviceNumber(host, device);
    if (number === undefined) throw new QuorateError("InvalidDevice", `${device} is no device`);
    return makeDeviceNode(host, guest.vmid, "c", number);
  };
  return users.of(guest.vmid, {
    folder,
    disks: [...disks.map(({ path }) => path), ...(media.seed === undefined ? [] : [media.seed])],
    reads: [...kernelFiles(guest), ...Object.values(media.cds ?? {}), ...(uefi === undefined ? [] : [uefi.code])],
    devices: [
      ...(setup.accelerator === "KVM" ? ["/dev/kvm"] : []),
      ...(taps.length > 0 || guest.spec.hotPlug === "Enabled"
        ? ["/dev/net/tun", ...(setup.vhostNet ? ["/dev/vhost-net"] : [])]
        : []),
    ],
    ownNode: (await confinement.hasView()) ? ownNode : undefined,
  });
}

function kernelFiles({ spec: { kernel, initrd } }: Machine): string[] {
  return [kernel, initrd].flatMap((name) => (name === undefined ? [] : imageFile(name)));
}
