/** Compares a running machine with its definition, and describes it for a migration. */
import type { GuestDevice } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import {
  diskVolumes,
  type Inspection,
  isJoined,
  type Machine,
  type MigrationMonitor,
  pendingChanges,
  presentNodes,
  processFacts,
  type RunningMachine,
  replug,
  sizesOf,
  tapsOf,
} from "../machine/index.ts";
import { presentDevices } from "./hot-cards.ts";
import type { Monitors } from "./monitors.ts";
import { readStarted, writeStarted } from "./started.ts";

/** Inspects a running machine, and reattaches any tap that has left its bridge. */
export async function inspectMachine(host: Host, monitors: Monitors, guest: Machine): Promise<Inspection> {
  const started = (await readStarted(host, guest)) ?? (await recordOlder(host, guest));
  return {
    started,
    pendingChanges: pendingChanges(started, guest),
    cards: tapsOf(started),
    fault: await replug(host, tapsOf(started)),
    blockNodes: () => presentNodes((name, args) => monitors.command(guest, name, args), { definition: started }),
    // Whether qemu-guest-agent has opened its virtio-serial port. Commands that are sent earlier stay queued.
    isAgentListening: async () => {
      type Channel = { filename: string; "frontend-open": boolean };
      const channels = (await monitors.command(guest, "query-chardev")) as Channel[];
      return channels.some((each) => each.filename.includes("agent.sock") && each["frontend-open"]);
    },
  };
}

/**
 * Creates the record of the spec that a running machine was started with, if an older Quorate release saved none. It
 * assumes the current spec. If a tap device is not on the bridge that this spec names, the record gets no networks, so
 * that they show as a pending change.
 */
async function recordOlder(host: Host, guest: Machine): Promise<Machine> {
  const joined = await Promise.all(tapsOf(guest).map((tap) => isJoined(host, tap)));
  const started = joined.every(Boolean) ? guest : { ...guest, spec: { ...guest.spec, networks: [] } };
  await writeStarted(host, started);
  return started;
}

/** Describes a running machine for the target of a live migration. @throws QuorateError LiveUnavailable */
export async function describeRunning(qmp: MigrationMonitor, started: Machine | undefined): Promise<RunningMachine> {
  const restart = (why: string) =>
    new QuorateError("LiveUnavailable", `${why}; restart it once, then it migrates live`);
  const hardware = started?.spec.hardware;
  const older = "an older release of Quorate started the machine";
  if (started === undefined || hardware === undefined) throw restart(older);
  if (started.followsSpec && started.spec.hotPlug === "Enabled") await requireSettled(qmp, hardware.devices);
  const sizes = sizesOf(await presentNodes(qmp.run, { definition: started }));
  if (diskVolumes(started).some(({ volume }) => sizes[`volume/${volume}`] === undefined)) throw restart(older);
  const { losesPages, machineType, ...facts } = await processFacts(qmp);
  if (losesPages) throw restart("this QEMU would lose pages of an emulated machine with this size of memory");
  const mtus: Record<string, number> = {};
  for (const { name, model } of started.spec.networks ?? [])
    if (model !== "E1000e")
      mtus[name] = (await qmp.run<number>("qom-get", { path: `network-${name}`, property: "host_mtu" })) || 1500;
  const spec = { ...started.spec, hardware: { ...hardware, machineType } };
  return { ...facts, definition: { ...started, spec }, mtus, sizes };
}

/** Refuses a live migration while a disk or network card is being hot-plugged: both QEMUs need the same devices. */
async function requireSettled(qmp: MigrationMonitor, devices: readonly GuestDevice[]): Promise<void> {
  for (const kind of ["network", "volume"] as const) {
    const present = (await presentDevices(qmp.run, kind)).map((name) => `${kind}/${name}`);
    const absent = devices.find(({ name }) => name.startsWith(`${kind}/`) && !present.includes(name));
    if (absent !== undefined)
      throw new QuorateError("LiveUnavailable", `its device ${absent.name} is being added or removed; try again`);
  }
}
