import { type Host, installDropIn, removeDropIn, startUnit, stopUnit, unitState } from "../../host/index.ts";
import { AUTHKEY_PATH, BACKUP_PATH, CONF_PATH } from "./config-file.ts";

const UNIT = "corosync.service";
/** The unit that obtains the QDevice's vote. Starting it also starts corosync. */
export const QDEVICE_UNIT = "corosync-qdevice.service";
const DROP_IN = "quorate";
const STATE_FOLDER = "/var/lib/corosync";

/**
 * A systemd drop-in that restarts a crashed corosync before the other hosts declare this host lost.
 * - No start limit: five crashes in ten seconds would otherwise keep corosync down.
 * - The highest ordinary priority: a starting corosync competes for the CPU until it makes itself real-time.
 * - Exemption from the OOM killer.
 */
const DROP_IN_TEXT = `[Unit]
StartLimitIntervalSec=0

[Service]
Restart=on-failure
RestartSec=1s
Nice=-20
CPUWeight=10000
IOWeight=10000
OOMScoreAdjust=-1000
`;

/** Enables and starts corosync's systemd unit. Needs a corosync.conf. Does not restart a running corosync. */
export async function startCorosync(host: Host): Promise<void> {
  await installDropIn(host, UNIT, DROP_IN, DROP_IN_TEXT);
  await startUnit(host, UNIT, { enable: true });
}

/** Installs Quorate's unit settings for a running corosync, which may have been started outside Quorate. Idempotent. */
export async function superviseCorosync(host: Host): Promise<void> {
  if (await installDropIn(host, UNIT, DROP_IN, DROP_IN_TEXT)) await startUnit(host, UNIT, { enable: true });
}

/** Stops corosync and waits until its process is gone (up to about four seconds); it stays off at the next boot. */
export async function stopCorosync(host: Host): Promise<void> {
  await stopUnit(host, UNIT, { disable: true });
}

/** Stops corosync during `work`, and restarts it even if `work` fails. */
export async function whileCorosyncIsStopped(host: Host, work: () => Promise<void>): Promise<void> {
  try {
    await stopUnit(host, UNIT, { disable: false });
    await work();
  } finally {
    await startCorosync(host);
  }
}

/**
 * Stops and disables corosync, and deletes its configuration, authkey and ring state. Call it only if this host was
 * ordered to leave its cluster, and runs no guest.
 */
export async function wipeCorosync(host: Host): Promise<void> {
  if ((await unitState(host, QDEVICE_UNIT)) !== "unknown") await stopUnit(host, QDEVICE_UNIT, { disable: true });
  await stopCorosync(host);
  for (const path of [CONF_PATH, BACKUP_PATH, AUTHKEY_PATH]) await host.removeFile(path);
  for (const name of await host.folders.list(STATE_FOLDER)) {
    if (name.startsWith("ringid_")) await host.removeFile(`${STATE_FOLDER}/${name}`);
  }
  await removeDropIn(host, UNIT, DROP_IN);
}
