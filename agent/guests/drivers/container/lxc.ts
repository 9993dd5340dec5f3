/** Wrappers for the lxc-* commands. */
import type { Host, RunResult } from "../../../host/index.ts";
import { type GuestKey, guestId } from "../names.ts";
import { CONTAINERS } from "./shape.ts";

const TIMEOUT_MS = 15_000;

/** The arguments that select a container in any lxc-* command. */
export function named(key: GuestKey): string[] {
  return ["-P", CONTAINERS, "-n", guestId(key)];
}

export function lxc(host: Host, verb: string, key: GuestKey, ...args: string[]): Promise<RunResult> {
  return host.run(`lxc-${verb}`, [...named(key), ...args], { timeoutMs: TIMEOUT_MS });
}

/** The container's LXC state, such as RUNNING, FROZEN or STOPPED. */
export async function lxcState(host: Host, key: GuestKey): Promise<string> {
  return (await lxc(host, "info", key, "--no-humanize", "--state")).stdout.trim();
}

/** The host pid of the container's init. Undefined if it is stopped, or LXC does not respond. */
export async function initPid(host: Host, key: GuestKey): Promise<number | undefined> {
  const info = await lxc(host, "info", key, "--no-humanize", "--pid").catch(() => undefined);
  return Number(info?.stdout) || undefined;
}

/** The installed LXC version. Undefined on a host without LXC. */
export async function lxcVersion(host: Host): Promise<string | undefined> {
  if ((await programPaths(host, "lxc-start")).length === 0) return undefined;
  return (await host.run("lxc-start", ["--version"], { timeoutMs: TIMEOUT_MS })).stdout.trim().slice(0, 64);
}

export async function programPaths(host: Host, name: string): Promise<string[]> {
  const paths = ["/usr/local/bin", "/usr/bin"].map((folder) => `${folder}/${name}`);
  const areThere = await Promise.all(paths.map((path) => host.folders.isThere(path)));
  return paths.filter((_, i) => areThere[i]);
}
