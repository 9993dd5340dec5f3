import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { lackingHardware, stateVolumes } from "../../../../crds/index.ts";
import type { Clock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import { rfc3339 } from "../../../../lib/kube/index.ts";
import { hostClock } from "../../../../lib/remote-clock.ts";
import type { Host } from "../../../host/index.ts";
import {
  type HostConfinement,
  type LaunchOptions,
  type MachineSupport,
  makeRuntimeFolder,
  paddedMemory,
  TPM_SOCKET,
  type Tpms,
} from "../machine/index.ts";
import { imageFile, invalid } from "../names.ts";
import { changeableByOthers } from "../root-only.ts";
import { macAddresses, requireMayUseHost } from "./domain-devices.ts";
import { fillDomain, PLAIN_DOMAIN } from "./domain-xml.ts";
import { Domain } from "./libvirtd.ts";
import type { DomainGuest } from "./shape.ts";
import { permitFileOf, pidOf, type Started, writeRecord } from "./traces.ts";
import { Refusal } from "./wire.ts";
import { parseDomain } from "./xml.ts";

const TIMEOUT_MS = 15_000;
const MOST_BYTES = 1024 * 1024;

export interface LaunchParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly support: MachineSupport;
  readonly confinement: HostConfinement;
  readonly tpms: Tpms;
}

/** Starts a transient domain. The guest must have no process here. */
export async function launchDomain(guest: DomainGuest, options: LaunchOptions, parts: LaunchParts): Promise<void> {
  const { host, clock } = parts;
  const { xml, started } = await planDomain(guest, options, parts);
  using domain = await Domain.connect(host, guest, true).catch((cause: Error) => {
    throw new QuorateError("StartFailed", `guest "${guest.name}": ${cause.message}`, { cause });
  });
  // Remove any libvirt domain of this name that is left from an earlier start.
  await domain.destroy().catch(() => {});
  await domain.makeTransient();
  await writeRecord(host, started);
  await prepareFiles(guest, options, await domain.user(), parts);
  await options.beforeLaunch?.();
  options.signal?.throwIfAborted();
  await host.writeFileAtomic(permitFileOf(guest), "1", { mode: 0o644, untilReset: true });
  try {
    await domain.create(xml, options.incoming !== undefined);
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    const remedy = /already (defined|exists) with uuid/.test(cause.message)
      ? "remove that domain with virsh undefine, or give this guest its own machine.uuid"
      : `correct ${guest.spec.xml ?? "spec.machine"}`;
    throw new QuorateError("StartFailed", `guest "${guest.name}": ${cause.message}; ${remedy}`, { cause });
  } finally {
    await host.removeFile(permitFileOf(guest));
  }
  const pid = await pidOf(host, guest);
  if (pid !== undefined) return writeRecord(host, { ...started, pid, startedAt: rfc3339(hostClock(clock).wallMs()) });
  // Destroy a domain whose QEMU pid cannot be found: if it kept running, the agent would report it as stopped.
  await domain.destroy().catch(() => {});
  throw new QuorateError("StartFailed", `guest "${guest.name}" ended at once; see /var/log/libvirt/qemu on its node`);
}

async function planDomain(
  guest: DomainGuest,
  { disks, media = {}, incoming }: LaunchOptions,
  { host, support }: LaunchParts,
): Promise<{ xml: string; started: Started }> {
  const { name, spec } = guest;
  const { offer, ioThreads } = await support.require(name, spec);
  const { accelerator } = offer;
  const lacking = lackingHardware(offer, spec);
  if (lacking !== undefined) throw new QuorateError("StartFailed", `guest "${name}": this node ${lacking}`);
  const text = await readXml(host, guest);
  const domain = parseDomain(`guest "${name}": ${spec.xml}`, text);
  const padded = paddedMemory(guest, accelerator, offer.version);
  const hostDevices = fillDomain(domain, guest, {
    disks,
    media,
    accelerator,
    ioThreads,
    permitFile: permitFileOf(guest),
    uefi: await support.uefi(name, spec),
    isIncoming: incoming !== undefined,
    paddedBytes:
      incoming === undefined ? padded : incoming.memoryBytes % 2 ** 20 === 0 ? undefined : incoming.memoryBytes,
  });
  const xmlDigest = digestOf(text);
  if (incoming !== undefined && (xmlDigest !== spec.started?.xmlDigest || hostDevices.length > 0))
    throw new QuorateError(
      "LiveUnavailable",
      `guest "${name}" was started with another ${spec.xml} than the target has; move it with a restart`,
    );
  requireMayUseHost(guest, hostDevices);
  const cpu = domain.one("cpu");
  const cpuModel = ((cpu?.attributes.mode ?? "custom") === "custom" && cpu?.one("model")?.text) || "host";
  const withDigest = {
    ...guest,
    ...(incoming === undefined && { followsSpec: true }),
    spec: { ...spec, started: { xmlDigest } },
  };
  const started = { guest: withDigest, hostDevices, cpuModel, macAddresses: macAddresses(domain) };
  return { xml: String(domain), started };
}

/**
 * Reads the domain's XML from a host file that only root can change: whoever controls the XML can become root.
 * @throws QuorateError ImageMissing, InvalidDefinition
 */
async function readXml(host: Host, { name, spec }: DomainGuest): Promise<string> {
  if (spec.xml === undefined) return PLAIN_DOMAIN;
  const file = imageFile(spec.xml);
  const text = await host.readFile(file, { maxBytes: MOST_BYTES });
  if (text === undefined)
    throw new QuorateError("ImageMissing", `guest "${name}": no ${file} on this node; put it there`);
  if ((await changeableByOthers(host, [file])) !== undefined)
    throw invalid(`guest "${name}": others than root can change ${file}; chown it to root, and chmod it to 644`);
  return String(text);
}

/** Whether the `machine.xml` file has changed since the domain was started. */
export async function hasOtherXml(host: Host, { spec }: DomainGuest): Promise<boolean> {
  if (spec.xml === undefined) return false;
  const text = await host.readFile(imageFile(spec.xml), { maxBytes: MOST_BYTES }).catch(() => undefined);
  return digestOf(String(text)) !== spec.started?.xmlDigest;
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Gives libvirt's user access to file-backed volumes, and starts the TPM. libvirt chowns block devices itself. */
async function prepareFiles(
  guest: DomainGuest,
  { disks, media }: LaunchOptions,
  { uid, gid }: { uid: number; gid: number },
  { host, tpms, confinement }: LaunchParts,
): Promise<void> {
  // Tolerate a network share that refuses chown or chmod. If a disk stays inaccessible, QEMU's start reports that.
  const run = (command: string, ...args: string[]) =>
    host.run(command, args, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  const folder = await makeRuntimeFolder(host, guest);
  await run("chown", "-h", "--", "0", folder);
  const tpm = disks.find(({ volume }) => volume === stateVolumes(guest.spec).tpm);
  if (tpm !== undefined)
    await tpms.start(
      guest,
      tpm.path,
      [],
      (await confinement.of({ writes: [folder, tpm.path], root: true })).properties,
    );
  const files = [
    ...disks.filter((disk) => disk !== tpm && disk.device === undefined).map(({ path }) => path),
    ...(media?.seed === undefined ? [] : [media.seed]),
    ...(tpm === undefined ? [] : [`${folder}/${TPM_SOCKET}`]),
  ];
  if (files.length === 0) return;
  const folders = files.map((path) => dirname(path));
  await run("chown", "-h", "--", `${uid}:${gid}`, ...files);
  await run("chgrp", "-h", "--", String(gid), ...folders);
  await run("chmod", "g+x", "--", ...folders);
}
