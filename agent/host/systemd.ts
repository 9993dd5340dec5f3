import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

const UNITS = "/etc/systemd/system";
const JOB_TIMEOUT_MS = 60_000;

/** A unit's ActiveState in systemd, or `unknown`. */
export type UnitState =
  "active" | "reloading" | "inactive" | "failed" | "activating" | "deactivating" | "maintenance" | "unknown";

/** Writes a unit file and reloads systemd. Returns false when the file already had this content. */
export async function installUnit(host: Host, name: string, content: string): Promise<boolean> {
  return installUnitFile(host, `${UNITS}/${unitName(name)}`, content);
}

/** Installs a unit file in /run, where it lasts until a reboot. Returns whether the file changed. */
export async function installRuntimeUnit(host: Host, name: string, content: string): Promise<boolean> {
  return installUnitFile(host, `/run/systemd/system/${unitName(name)}`, content);
}

/** Writes the systemd drop-in `<unit>.d/<dropIn>.conf`. Returns whether the file changed. */
export async function installDropIn(host: Host, unit: string, dropIn: string, content: string): Promise<boolean> {
  return installUnitFile(host, dropInPath(unit, dropIn), content);
}

export async function removeUnit(host: Host, name: string): Promise<void> {
  await host.removeFile(`${UNITS}/${unitName(name)}`);
  await systemctl(host, ["daemon-reload"]);
}

export async function hasDropIn(host: Host, unit: string, dropIn: string): Promise<boolean> {
  return (await host.readFile(dropInPath(unit, dropIn))) !== undefined;
}

export async function removeDropIn(host: Host, unit: string, dropIn: string): Promise<void> {
  await host.removeFile(dropInPath(unit, dropIn));
  await systemctl(host, ["daemon-reload"]);
}

/** Starts a unit and waits until it runs; with `enable` it starts at every boot too. An active unit is left alone. */
export async function startUnit(host: Host, name: string, options: { enable?: boolean } = {}): Promise<void> {
  if (options.enable === true) await systemctl(host, ["enable", unitName(name)]);
  await systemctl(host, ["start", unitName(name)]);
}

/** Stops a unit and waits until it ended; with `disable` it does not start at the next boot either. */
export async function stopUnit(host: Host, name: string, options: { disable?: boolean } = {}): Promise<void> {
  if (options.disable === true) await systemctl(host, ["disable", unitName(name)]);
  await systemctl(host, ["stop", unitName(name)]);
}

export async function restartUnit(host: Host, name: string, timeoutMs?: number): Promise<void> {
  await systemctl(host, ["restart", unitName(name)], timeoutMs);
}

/** The unit's ActiveState, or `unknown` if systemd has no such unit. */
export async function unitState(host: Host, name: string): Promise<UnitState> {
  const [properties] = await host.systemd.show([unitName(name)], ["ActiveState", "LoadState"]);
  if (properties?.get("LoadState") === "not-found") return "unknown";
  const state = properties?.get("ActiveState");
  const known: readonly UnitState[] = [
    "active",
    "reloading",
    "inactive",
    "failed",
    "activating",
    "deactivating",
    "maintenance",
  ];
  return known.find((name) => name === state) ?? "unknown";
}

export async function isUnitActive(host: Host, name: string): Promise<boolean> {
  return (await unitState(host, name)) === "active";
}

async function installUnitFile(host: Host, path: string, content: string): Promise<boolean> {
  if ((await host.readFile(path))?.toString() === content) return false;
  await host.writeFileAtomic(path, content, { mode: 0o644 });
  await systemctl(host, ["daemon-reload"]);
  return true;
}

function dropInPath(unit: string, dropIn: string): string {
  if (!/^[A-Za-z0-9_-]+$/.test(dropIn))
    throw new QuorateError("InvalidDropIn", `drop-in name ${JSON.stringify(dropIn)}`);
  return `${UNITS}/${unitName(unit)}.d/${dropIn}.conf`;
}

/** Validates a unit name, because it becomes a file name and an argument of a command that runs as root. */
function unitName(name: string): string {
  if (
    name.length <= 255 &&
    /^[A-Za-z0-9_][A-Za-z0-9:_.@\\-]*\.(service|timer|target|socket|mount|scope|slice)$/.test(name)
  )
    return name;
  throw new QuorateError(
    "InvalidUnitName",
    `${JSON.stringify(name)} is not a systemd unit name; expected e.g. web1.service`,
  );
}

async function systemctl(host: Host, args: string[], timeoutMs = JOB_TIMEOUT_MS) {
  return host.run("systemctl", ["--no-ask-password", ...args], { timeoutMs });
}
