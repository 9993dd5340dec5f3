import { dirname } from "node:path";
import { classify } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { mapSettled } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId, invalid } from "../names.ts";

const TIMEOUT_MS = 15_000;
/**
 * A guest's Unix uid and gid are this number plus its vmid. The ids from here upwards are free: systemd does not use
 * them, and SSSD and FreeIPA stop at 2,000,200,000.
 */
const FIRST = 2_010_000_000;
const LAST_VMID = 999_999_999;
const MAX_LISTED = 5;

/** The working folder, files and devices that a guest's process must be able to open. */
export interface Opens {
  readonly folder: string;
  readonly disks: readonly string[];
  /** Host files that the process only reads. */
  readonly reads: readonly string[];
  readonly devices: readonly string[];
  /** Creates a private device file for a device that the guest's user cannot open. Needs a mount namespace. */
  readonly ownNode?: ((device: string) => Promise<string>) | undefined;
}

export interface GuestUser {
  /** The uid of the guest's process. Absent if it runs as root. */
  readonly user?: number;
  /** The command prefix that runs a program under the guest's uid. */
  readonly prefix: readonly string[];
  /** The private device files that were created for the guest's user, by the path of the host's device. */
  readonly nodes?: ReadonlyMap<string, string>;
  /** Why the guest's process must run as root instead of under its own uid. */
  readonly problem?: string;
}

/**
 * The user and group id of a guest's process, the same on every host. No account has this id. It owns the guest's disks
 * and sockets, and nothing else.
 * @throws QuorateError InvalidDefinition
 */
export function userOf(vmid: number): number {
  if (Number.isInteger(vmid) && vmid >= 1 && vmid <= LAST_VMID) return FIRST + vmid;
  throw invalid(`${vmid} is no vmid; it is 1 to ${LAST_VMID}`);
}

/** A command prefix that switches to this user, with no capabilities and no way to regain any. */
export function asUser(user: number, groups: readonly number[] = []): string[] {
  return [
    ...["setpriv", `--reuid=${user}`, `--regid=${user}`],
    groups.length === 0 ? "--clear-groups" : `--groups=${groups.join(",")}`,
    ...["--inh-caps=-all", "--bounding-set=-all", "--no-new-privs", "--"],
  ];
}

/** Knows which guests of this host run as their own user, and which as root. */
export class GuestUsers {
  readonly #host: Host;
  /** The guests that run as root, each with the reason. */
  readonly #roots = new Map<string, string>();
  readonly #seen = new Map<string, number>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Which guests run as root, and why. */
  get problem(): string | undefined {
    const roots = [...this.#roots].map(([id, why]) => `${id} runs as root: ${why}`);
    if (roots.length === 0) return undefined;
    const more = roots.length > MAX_LISTED ? [`and ${roots.length - MAX_LISTED} more`] : [];
    return [...roots.slice(0, MAX_LISTED), ...more].join("; ");
  }

  /**
   * Chowns the guest's files to its own uid, and checks that this uid can open them all. If not, as on a network share
   * that refuses chown, falls back to root, so that the guest still starts.
   */
  async of(vmid: number, opens: Opens): Promise<GuestUser> {
    try {
      const user = userOf(vmid);
      await this.#chown(user, opens);
      const prefix = asUser(user, await this.#groups(opens.devices));
      const nodes = new Map<string, string>();
      for (const device of await this.#closedOf(prefix, "write", opens.devices)) {
        const node = await opens.ownNode?.(device);
        if (node === undefined) throw closed("write", device);
        await this.#chownFiles(user, [node]);
        nodes.set(device, node);
      }
      const paths = { write: [...opens.disks, ...nodes.values()], read: opens.reads };
      await mapSettled(["write", "read"] as const, async (how) => {
        const [refused] = await this.#closedOf(prefix, how, paths[how]);
        if (refused !== undefined) throw closed(how, refused);
      });
      return { user, prefix, ...(nodes.size === 0 ? {} : { nodes }) };
    } catch (error) {
      return { prefix: [], problem: classify(error).message.slice(0, 300) };
    }
  }

  /** Records the user with which a guest's process was started. */
  started(key: GuestKey, { problem }: GuestUser): void {
    const id = guestId(key);
    this.#seen.delete(id);
    if (problem === undefined) this.#roots.delete(id);
    else this.#roots.set(id, problem);
  }

  /** Records whether the guest's process runs as root, even if an earlier agent started it. Checks each pid once. */
  async identify(key: GuestKey, pid: number): Promise<void> {
    const id = guestId(key);
    if (this.#seen.get(id) === pid) return;
    const status = (await this.#host.readFile(`/proc/${pid}/status`).catch(() => undefined))?.toString() ?? "";
    const uid = /^Uid:\t([0-9]+)/m.exec(status)?.[1];
    if (uid === undefined) return;
    this.#seen.set(id, pid);
    if (uid !== "0") this.#roots.delete(id);
    else if (!this.#roots.has(id))
      this.#roots.set(id, "an earlier agent started it so; it is tried again at its next start");
  }

  /** Forgets the guests that have stopped or left this host. @param guests the guests that still run here */
  keep(guests: readonly GuestKey[]): void {
    const here = new Set(guests.map(guestId));
    for (const known of [this.#roots, this.#seen]) for (const id of known.keys()) if (!here.has(id)) known.delete(id);
  }

  /** Makes the guest's uid own its runtime folder and disk files, and lets it traverse the disks' folders. */
  async #chown(user: number, { folder, disks: files }: Opens): Promise<void> {
    await this.#run("chown", "-R", "-h", "-P", "--", `${user}:${user}`, folder);
    if (files.length > 0) await this.#chownFiles(user, files);
  }

  async #chownFiles(user: number, files: readonly string[]): Promise<void> {
    await this.#requireNoAccountOwns(files);
    await this.#run("chown", "-h", "--", `${user}:${user}`, ...files);
    await this.#run("chmod", "0600", "--", ...files);
    const folders = files.map((path) => dirname(path));
    await this.#run("chgrp", "-h", "--", String(user), ...folders);
    await this.#run("chmod", "g+x", "--", ...folders);
  }

  /**
   * Refuses to chown a disk file whose owner is neither root nor a guest's uid. That owner may be the only account that
   * can open the file from another host, such as `nobody` on an NFS share with root_squash.
   */
  async #requireNoAccountOwns(files: readonly string[]): Promise<void> {
    const owners = (await this.#run("stat", "-c", "%u", "--", ...files)).trim().split("\n").map(Number);
    const at = owners.findIndex((owner) => owner !== 0 && !(owner > FIRST && owner <= FIRST + LAST_VMID));
    if (at >= 0) throw invalid(`${files[at]} is user ${owners[at]}'s and is left to it; give it to root, with chown`);
  }

  /** The groups that a guest's user needs to open these devices. Never includes root's group. */
  async #groups(devices: readonly string[]): Promise<number[]> {
    if (devices.length === 0) return [];
    const groups = (await this.#run("stat", "-L", "-c", "%g", "--", ...devices)).trim().split("\n").map(Number);
    return [...new Set(groups)].filter((group) => group > 0);
  }

  /** The paths that the guest's uid cannot open. First tests all with one command, which usually succeeds. */
  async #closedOf(prefix: readonly string[], how: "read" | "write", paths: readonly string[]): Promise<string[]> {
    if (paths.length > 1 && (await this.#canOpen(prefix, how, paths))) return [];
    const areOpen = await mapSettled(paths, (path) => this.#canOpen(prefix, how, [path]));
    return paths.filter((_, i) => !areOpen[i]);
  }

  /**
   * Whether the guest's user can open all paths. Uses a shell redirection, because some implementations of `test -w`
   * only compare mode bits, and some implementations of `dd` seek in a device.
   */
  async #canOpen(prefix: readonly string[], how: "read" | "write", paths: readonly string[]): Promise<boolean> {
    const script = `for f; do test -e "$f" && (true ${how === "read" ? "<" : "<>"}"$f") || exit 1; done`;
    const [command = "", ...args] = [...prefix, "sh", "-c", script, "sh", ...paths];
    return (await this.#host.run(command, args, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] })).exitCode === 0;
  }

  async #run(command: string, ...args: string[]): Promise<string> {
    return (await this.#host.run(command, args, { timeoutMs: TIMEOUT_MS })).stdout;
  }
}

function closed(how: "read" | "write", path: string): Error {
  return invalid(`a user of its own cannot ${how} ${path}; check its mode and that of its parent folders`);
}
