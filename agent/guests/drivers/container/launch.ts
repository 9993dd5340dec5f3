import { type ClusterContainers, whyNotAllowed } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import { type Host, UntrustedTree } from "../../../host/index.ts";
import { requireMounted } from "../../../storage/drivers/index.ts";
import type { GuestKey, StartOptions } from "../driver.ts";
import { requireBridge, unplug } from "../machine/index.ts";
import { guestId, imageFile, invalid } from "../names.ts";
import { changeableByOthers, foldersOnTheWayTo } from "../root-only.ts";
import { HostUnits } from "../units.ts";
import { checkContainer } from "./check.ts";
import { renewIdentity } from "./identity.ts";
import { named, programPaths } from "./lxc.ts";
import { LXC_DEFAULTS, type LxcHost, lxcFiles, type Mount, mountsOf, unitProperties, vethsOf } from "./lxc-config.ts";
import { writeRootFiles } from "./root-files.ts";
import { type Container, folderOf, idMapOf, rangesOf, rootIdsOf } from "./shape.ts";
import { writeStarted } from "./started.ts";

const TIMEOUT_MS = 15_000;
export const LXC_LOG = "lxc.log";
/** A command prefix that mounts a container's fstab in a new mount namespace. AppArmor forbids that in LXC hooks. */
const MOUNTING = [
  "unshare",
  "--mount",
  "--propagation=slave",
  "--",
  "sh",
  "-c",
  'mount --all --fstab "$0" && exec "$@"',
];

/**
 * Prepares a container's LXC files and volumes, and starts its systemd unit. The spec and the host are checked first,
 * so an invalid guest fails before `options.beforeLaunch` stamps its disks with a new run number.
 */
export async function launchContainer(
  host: Host,
  guest: Container,
  options: StartOptions,
  allowed: ClusterContainers | undefined,
): Promise<void> {
  checkContainer(guest);
  const forbidden = whyNotAllowed(guest.name, guest.spec, allowed);
  if (forbidden !== undefined) throw invalid(forbidden);
  const lxcHost = await requireLxc(host, guest);
  const mounts = mountsOf(guest, options.disks);
  for (const mount of mounts) await requireSource(host, guest, mount);
  for (const veth of vethsOf(guest)) await requireBridge(host, veth);
  const folder = folderOf(guest);
  for (const { staged } of mounts) await host.folders.make(staged, 0o755);
  for (const [name, text] of Object.entries({ ...lxcFiles(guest, mounts, lxcHost), [LXC_LOG]: "" }))
    await host.writeFileAtomic(`${folder}/${name}`, text, { mode: 0o600, untilReset: true });
  await unplug(host, vethsOf(guest));
  await options.beforeLaunch?.();
  options.signal?.throwIfAborted();
  // This step modifies the volumes, so it must follow `beforeLaunch`, which stamps them with the new run number.
  const problems = await prepareVolumes(host, guest, mounts);
  await writeStarted(host, { guest, problems, interfacesAtStart: vethsOf(guest).length });
  options.signal?.throwIfAborted();
  // The container's unit starts only while this file exists, so `systemctl start` cannot bypass the agent's checks.
  const permit = permitFileOf(guest);
  await host.writeFileAtomic(permit, "", { mode: 0o600, untilReset: true });
  try {
    await new HostUnits(host).start({
      name: guest.unit,
      description: `Quorate guest ${guestId(guest)}`,
      folder,
      log: LXC_LOG,
      properties: [...unitProperties(guest), `ConditionPathExists=${permit}`],
      command: [
        ...MOUNTING,
        `${folder}/fstab`,
        "lxc-start",
        "--foreground",
        ...named(guest),
        `--logfile=${folder}/${LXC_LOG}`,
      ],
    });
  } finally {
    await host.removeFile(permit);
  }
}

export function permitFileOf(guest: GuestKey): string {
  return `${folderOf(guest)}/permit`;
}

async function requireLxc(host: Host, { name, spec: { config } }: Container): Promise<LxcHost> {
  const seccomp = (await host.readFile(`${LXC_DEFAULTS}/common.seccomp`))?.toString();
  if (seccomp === undefined)
    throw new QuorateError("StartFailed", `guest "${name}": this node has no LXC; install lxc`);
  if (config !== undefined && !(await host.folders.isThere(imageFile(config))))
    throw new QuorateError(
      "ImageMissing",
      `guest "${name}": no ${imageFile(config)} on this node; put it there on every node`,
    );
  // Refuse a custom LXC config that users other than root can edit, because its hooks run as root on the host.
  if (config !== undefined && (await changeableByOthers(host, [imageFile(config)])) !== undefined)
    throw invalid(
      `guest "${name}": others than root can change ${imageFile(config)}; chown it to root, and chmod it to 644`,
    );
  const hasAppArmor = String(await host.readFile("/sys/module/apparmor/parameters/enabled")).startsWith("Y");
  const idMapHelpers = [...(await programPaths(host, "newuidmap")), ...(await programPaths(host, "newgidmap"))];
  return { seccomp, hasAppArmor, idMapHelpers };
}

async function requireSource(host: Host, { name, spec }: Container, { source, path, isVolume }: Mount): Promise<void> {
  const ask = async (command: string, ...args: string[]) =>
    (await host.run(command, args, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] })).stdout.trim();
  const refuse = (why: string) => new QuorateError("StartFailed", `guest "${name}": ${why}`);
  if (!isVolume) {
    if ((await ask("realpath", "-e", "--", `${source}/`)) === "")
      throw refuse(`${source} is not a folder on this node; make it on every node`);
    await requireMounted(host, { path: source, owner: `guest "${name}"`, reason: "StartFailed" });
    // Require that only root can write to the parents of a bind-mounted host folder. Another user could otherwise swap
    // the folder for a symlink, and expose any host path to the container at its next reboot.
    const open = await changeableByOthers(host, await foldersOnTheWayTo(host, source));
    if (open === undefined) return;
    throw refuse(
      `others than root can replace ${source}; let only root write to ${open}, or mount that folder instead`,
    );
  }
  if (path !== "/") return;
  // Refuse a root directory whose owner is outside the container's uid ranges. This happens if the Guest was recreated
  // for its existing disks, but with a different `container.idMap`.
  const owner = Number(await ask("stat", "-c", "%u", "--", source));
  const ranges = idMapOf(spec) === undefined ? [{ hostId: 0, count: 65_536 }] : rangesOf(spec, "User");
  if (!ranges.some(({ hostId, count }) => owner >= hostId && owner < hostId + count))
    throw refuse(
      `its root belongs to id ${owner} of the host, which is outside its id ranges; recreate the Guest with the container.privileged and container.idMap that its files were written with`,
    );
}

/** Creates a container's mount points, and configures its root file system. @returns a message per failed write */
async function prepareVolumes(host: Host, guest: Container, mounts: readonly Mount[]): Promise<string[]> {
  const treeOf = ({ source }: Mount) => new UntrustedTree(host.path(source), rootIdsOf(guest.spec));
  for (const { path } of mounts.filter((mount) => mount.path !== "/")) {
    const parent = mounts.findLast((other) => other.path === "/" || path.startsWith(`${other.path}/`));
    if (parent?.isVolume !== true) continue;
    await treeOf(parent)
      .makeFolder(parent.path === "/" ? path : path.slice(parent.path.length))
      .catch(({ message }: Error) => {
        throw new QuorateError(
          "StartFailed",
          `guest "${guest.name}" cannot mount anything at ${path} (${message}); choose another mountPath`,
        );
      });
  }
  const root = mounts.find(({ path }) => path === "/");
  if (root === undefined) return [];
  return [...(await renewIdentity(host, treeOf(root), guest)), ...(await writeRootFiles(treeOf(root), guest))];
}
