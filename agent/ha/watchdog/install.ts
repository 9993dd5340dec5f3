import { type Clock, systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import {
  type Host,
  installUnit,
  isUnitActive,
  type Release,
  removeUnit,
  restartUnit,
  startUnit,
  stopUnit,
  unitState,
} from "../../host/index.ts";
import type { KeeperStatus } from "../../keeper/index.ts";
import {
  CONFIG_PATH,
  KeeperClient,
  type KeeperConfig,
  keeperUnit,
  parseConfig,
  SOCKET_PATH,
  STATE_PATH,
  stateFile,
  UNIT_NAME,
} from "../../keeper/index.ts";
import { PATHS } from "../../runtime/index.ts";
import { exemptFromNeedrestart, NEEDRESTART_PATH } from "./needrestart.ts";

export interface InstallKeeperOptions {
  release: Release;
  config: Partial<KeeperConfig> &
    Pick<KeeperConfig, "device" | "timeoutSeconds" | "proofMaxAgeMilliseconds" | "corosyncTimeoutMilliseconds">;
  clock?: Clock;
  /** If set, the keeper is restarted even without a change, because it has not loaded the current keeper.json. */
  isBehind?: boolean;
}

/** Host path of the symlink to the Quorate release that the keeper runs. */
export const KEEPER_PROGRAM = `${PATHS.releases}/current`;
const VERSIONS = `${PATHS.releases}/versions`;

/** The host directory that holds this version of Quorate's program. It exists once the keeper is installed. */
export function programOnHost(release: Release): string {
  return `${VERSIONS}/${release.version}`;
}

const UNIT_PATH = `/etc/systemd/system/${UNIT_NAME}`;
/** Minimizes the memory of the keeper, which runs permanently and allocates little: small heap, no GC threads. */
const NODE_FLAGS = ["--single-threaded-gc", "--max-semi-space-size=1", "--optimize-for-size"];
const COPY_LIMIT_MS = 120_000;
const CHECK_LIMIT_MS = 30_000;
const START_LIMIT_MS = 60_000;

/**
 * Installs this release and configuration of the keeper on the host, and starts it. Idempotent.
 *
 * A failed upgrade of an armed keeper would let the watchdog reset the host, so:
 * - The old keeper must have just verified quorum, and the new release must pass `--self-check`.
 * - The old release is reinstalled if the new keeper does not pet the watchdog in time (see `start`).
 *
 * @returns whether anything changed
 * @throws QuorateError KeeperExpiring, KeeperNotPetting (transient, not replaced), KeeperNotStarted (rolled back)
 */
export async function installKeeper(
  host: Host,
  { release, config, clock = systemClock, isBehind = false }: InstallKeeperOptions,
): Promise<boolean> {
  const configText = `${JSON.stringify(config, null, 2)}\n`;
  const checked = checkConfig(configText);
  if (!/^[A-Za-z0-9][A-Za-z0-9._+-]*$/.test(release.version))
    throw new QuorateError("InvalidRelease", `version ${JSON.stringify(release.version)} is not a folder name`);
  if (!checked.device.startsWith("/dev/"))
    throw new QuorateError(
      "InvalidWatchdog",
      `spec.watchdog.device ${JSON.stringify(checked.device)} is not below /dev`,
    );
  const folder = programOnHost(release);
  const program = [`${folder}/${release.node}`, ...NODE_FLAGS, `${folder}/${release.script}`];
  const command = [...program, "keeper", "--release", release.version];
  const unitText = keeperUnit(command, checked.timeoutSeconds);

  await exemptFromNeedrestart(host);
  const before = { config: await text(host, CONFIG_PATH), unit: await text(host, UNIT_PATH) };
  const isInstalled = before.config === configText && before.unit === unitText && (await host.folders.isThere(folder));
  if (!isBehind && isInstalled && (await isUnitActive(host, UNIT_NAME))) return false;

  await copyRelease(host, release, folder);
  await host.run(command[0] ?? "", [...command.slice(1), "--self-check"], { timeoutMs: CHECK_LIMIT_MS });
  const state = await unitState(host, UNIT_NAME);
  const running = state === "active" ? await client(host).status() : undefined;
  const isStarting = state === "activating";
  if (isStarting && (await isLeftArmed(host))) {
    // Repair an invalid keeper.json at once. The keeper cannot start with it, so the watchdog would reset the host.
    if (!isValidConfig(before.config)) await host.writeFileAtomic(CONFIG_PATH, configText, { mode: 0o644 });
    throw new QuorateError("KeeperNotPetting", "the armed keeper is still starting, and is replaced after that");
  }
  if (running !== undefined) checkReplaceable(running);
  try {
    await host.writeFileAtomic(CONFIG_PATH, configText, { mode: 0o644 });
    await installUnit(host, UNIT_NAME, unitText);
    // Also restart a keeper that is still starting: it may have read the previous keeper.json.
    const restarts = running !== undefined || (isStarting && !isInstalled);
    await start(host, release.version, { restarts, isArmed: running?.armed === true }, checked.timeoutSeconds, clock);
  } catch (error) {
    throw await rollBack(host, before, release.version, error);
  }
  await pointCurrent(host, release.version);
  await removeOtherVersions(host, [release.version, versionOf(before.unit)]);
  return true;
}

/**
 * Makes the keeper close the watchdog. On return, the watchdog is guaranteed to be disarmed.
 * @returns undefined if no keeper is installed, or it was stopped while disarmed
 * @throws QuorateError KeeperUnreachable, WatchdogLeftArmed, or the keeper's reason; the watchdog may still be armed
 */
export async function disarmKeeper(host: Host): Promise<KeeperStatus | undefined> {
  const state = await unitState(host, UNIT_NAME);
  const isGone = state === "unknown" && !(await isAnyOnDisk(host, [UNIT_PATH, SOCKET_PATH]));
  if (!isGone && state !== "inactive") return client(host).disarm();
  if (await isLeftArmed(host)) {
    throw new QuorateError(
      "WatchdogLeftArmed",
      `${UNIT_NAME} was stopped while the watchdog was armed, and nobody else can close it: systemctl start ${UNIT_NAME}`,
    );
  }
  return undefined;
}

async function isAnyOnDisk(host: Host, paths: readonly string[]): Promise<boolean> {
  const found = await Promise.all(paths.map((path) => host.folders.isThere(path)));
  return found.includes(true);
}

/**
 * Removes the keeper from the host, but only if the watchdog is known to be disarmed.
 * @throws QuorateError KeeperArmed, KeeperUnreachable
 */
export async function removeKeeper(host: Host): Promise<void> {
  const state = await unitState(host, UNIT_NAME);
  if (state === "unknown") return host.removeFile(NEEDRESTART_PATH);
  const armed = state === "inactive" ? await isLeftArmed(host) : (await client(host).status()).armed;
  if (armed) {
    throw new QuorateError(
      "KeeperArmed",
      "the keeper stays while the watchdog is armed: its end would reset the host; disarm it first",
    );
  }
  await stopUnit(host, UNIT_NAME, { disable: true });
  await removeUnit(host, UNIT_NAME);
  for (const path of [CONFIG_PATH, STATE_PATH, SOCKET_PATH, `${SOCKET_PATH}.proof`, NEEDRESTART_PATH])
    await host.removeFile(path);
  await host.folders.remove(PATHS.releases);
}

/** Whether the keeper's state file records an armed watchdog in this boot. Used when the keeper does not respond. */
async function isLeftArmed(host: Host): Promise<boolean> {
  const state = stateFile(host.path(STATE_PATH)).load();
  return state?.armed === true && state.bootId === (await host.bootId());
}

function isValidConfig(configText = ""): boolean {
  try {
    parseConfig(configText);
    return true;
  } catch {
    return false;
  }
}

function checkConfig(configText: string): KeeperConfig {
  try {
    return parseConfig(configText);
  } catch (error) {
    throw new QuorateError("InvalidWatchdog", classify(error).message, { cause: error });
  }
}

/** Copies a Quorate release to the host. `folder` appears only once it is complete and synced to disk. */
async function copyRelease(host: Host, release: Release, folder: string): Promise<void> {
  if (await host.folders.isThere(folder)) return;
  const partial = `${VERSIONS}/.${release.version}.partial`;
  await host.folders.make(VERSIONS, 0o755);
  await host.folders.remove(partial);
  await host.folders.copyIn(release.folder, partial);
  await host.run("sync", ["--file-system", partial], { timeoutMs: COPY_LIMIT_MS });
  await host.folders.rename(partial, folder);
}

function checkReplaceable(running: KeeperStatus): void {
  if (running.expiring)
    throw new QuorateError("KeeperExpiring", "the keeper lets the watchdog reset this host; it is replaced after that");
  if (running.armed && !running.quorate) {
    throw new QuorateError(
      "KeeperNotPetting",
      `the armed keeper has no fresh proof of quorum and is not replaced now: ${running.error ?? "see its log"}`,
    );
  }
}

/**
 * Starts the new keeper, and waits until it responds. An armed keeper must also pet within half the watchdog timeout,
 * which leaves time for a rollback. It gets the full timeout if it is only waiting to trust corosync's quorum, since
 * the old release would have to wait too.
 */
async function start(
  host: Host,
  version: string,
  { restarts, isArmed }: { restarts: boolean; isArmed: boolean },
  timeoutSeconds: number,
  clock: Clock,
): Promise<void> {
  const limitMs = isArmed ? timeoutSeconds * 500 : START_LIMIT_MS;
  await startUnit(host, UNIT_NAME, { enable: true });
  const from = clock.elapsedMs();
  // Limit the wait for the new keeper, so that time remains to restore the old one before the watchdog fires.
  if (restarts) await restartUnit(host, UNIT_NAME, limitMs);
  let last = "";
  let settles = false;
  while (clock.elapsedMs() - from < (settles ? timeoutSeconds * 1000 : limitMs)) {
    try {
      const { release } = await client(host).hello();
      const status = await client(host).status();
      settles = release === version && status.settling === true;
      if (release === version && (!isArmed || (status.armed && status.petAgeMs !== undefined))) return;
      last = describeKeeper(release, status);
    } catch (error) {
      settles = false;
      last = classify(error).message;
    }
    await clock.sleep(100);
  }
  const waitedMs = Math.round(clock.elapsedMs() - from);
  throw new QuorateError("KeeperNotStarted", `not seen at work within ${waitedMs} ms: ${last}`);
}

function describeKeeper(release: string, { armed, error }: KeeperStatus): string {
  return `release ${release}, ${armed ? "armed" : "not armed"}${error === undefined ? "" : `, ${error}`}`;
}

async function rollBack(
  host: Host,
  before: { config: string | undefined; unit: string | undefined },
  version: string,
  cause: unknown,
): Promise<QuorateError> {
  const failed = (now: string) =>
    new QuorateError("KeeperNotStarted", `keeper ${version}: ${classify(cause).message}. ${now}`, {
      cause,
    });
  if (before.config === undefined || before.unit === undefined)
    return failed(`There was none before it; see journalctl -u ${UNIT_NAME}`);
  try {
    await host.writeFileAtomic(CONFIG_PATH, before.config, { mode: 0o644 });
    await installUnit(host, UNIT_NAME, before.unit);
    await restartUnit(host, UNIT_NAME);
    return failed("The one before it was started again");
  } catch (error) {
    return failed(
      `The one before it could not be started again: ${classify(error).message}; see journalctl -u ${UNIT_NAME}`,
    );
  }
}

/** Points the `current` symlink at a Quorate release. The link is relative, so it also resolves from inside a pod. */
async function pointCurrent(host: Host, version: string): Promise<void> {
  await host.folders.replaceLink(KEEPER_PROGRAM, `versions/${version}`);
}

async function removeOtherVersions(host: Host, keep: (string | undefined)[]): Promise<void> {
  for (const name of await host.folders.list(VERSIONS))
    if (!keep.includes(name)) await host.folders.remove(`${VERSIONS}/${name}`);
}

function versionOf(unit: string | undefined): string | undefined {
  return /"--release" "([^"]+)"/.exec(unit ?? "")?.[1];
}

function client(host: Host): KeeperClient {
  return new KeeperClient(host.keeper ?? host.path(SOCKET_PATH), { timeoutMs: 2000 });
}

async function text(host: Host, path: string): Promise<string | undefined> {
  return (await host.readFile(path))?.toString();
}
