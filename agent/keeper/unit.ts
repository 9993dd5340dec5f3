export const UNIT_NAME = "quorate-keeper.service";
export const CONFIG_PATH = "/etc/quorate/keeper.json";
/** The keeper's state file. Must match the default of `--state` in main.ts. */
export const STATE_PATH = "/var/lib/quorate/keeper-state.json";
export const SOCKET_PATH = "/run/quorate/keeper.sock";

/** Minimum WatchdogSec of the unit: five of the keeper's heartbeats to systemd. */
const HANGS_AFTER_MS = 2500;

/**
 * Delays the restart of a failed keeper, unless the watchdog is armed and needs its pets. systemd's RestartSteps cannot
 * replace this: version 252 lacks it, and it would also delay an armed keeper.
 */
const BACK_OFF = `[ $SERVICE_RESULT = success ] || { [ -e ${SOCKET_PATH}.proof ] && ! grep -qs '"armed":false' ${STATE_PATH}; } || sleep 2`;

/**
 * Renders the keeper's systemd unit. The settings ensure that:
 *
 * - Systemd never stops it implicitly: it has no default dependencies (so no conflict with shutdown.target or a mount),
 *   ignores isolation, and has no start limit. It runs until the final kill of a shutdown.
 * - Exiting does not pet: systemd keeps the device open (FileDescriptorStoreMax) and passes it to the next keeper.
 * - A hung keeper is restarted after a quarter of the watchdog's timeout, but no sooner than 2.5 s. That limit applies
 *   once the keeper is ready; startup has its own timeout.
 * - It has priority for CPU, memory and I/O. Systemd starts it even where these settings are denied, as in a container
 *   without CAP_SYS_RESOURCE. Settings that would fail the start, such as CPUSchedulingPolicy, are omitted; the keeper
 *   requests real-time priority itself.
 *
 * @param command the program's absolute path, and its arguments
 * @param timeoutSeconds the watchdog's timeout
 */
export function keeperUnit(command: readonly string[], timeoutSeconds: number): string {
  return `[Unit]
Description=Quorate keeper of the watchdog
DefaultDependencies=no
After=local-fs.target
IgnoreOnIsolate=yes
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=${command.map(quoted).join(" ")} --reset-host
ExecStopPost=-/bin/sh -c ${quoted(BACK_OFF)}
Restart=always
RestartSec=200ms
NotifyAccess=main
FileDescriptorStoreMax=1
TimeoutStartSec=120s
WatchdogSec=${Math.max(HANGS_AFTER_MS, timeoutSeconds * 250)}ms
WatchdogSignal=SIGKILL
TimeoutStopSec=3s
RuntimeDirectory=quorate
RuntimeDirectoryPreserve=yes
Nice=-20
CPUWeight=10000
IOWeight=10000
OOMScoreAdjust=-1000
OOMPolicy=continue
MemorySwapMax=0
LimitMEMLOCK=infinity

[Install]
WantedBy=multi-user.target
`;
}

/** Quotes an argument for a unit file, where systemd expands % and $ and splits at spaces. */
function quoted(arg: string): string {
  return `"${arg.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("%", "%%").replaceAll("$", "$$$$")}"`;
}
