import { notifySystemd } from "./libc.ts";

/** Systemd's file descriptor store, which keeps the watchdog device open when the keeper exits. */
export interface DescriptorStore {
  /** Whether this process runs under systemd, and so can use its file descriptor store. */
  readonly available: boolean;
  /** The watchdog descriptor that a previous keeper stored in this boot. */
  readonly inherited: number | undefined;
  /** Passes a copy of the watchdog's file descriptor to systemd (FDSTORE=1). @throws Error */
  hold(fd: number): void;
  /** Makes systemd close its copy of the watchdog's file descriptor. @throws Error */
  drop(): void;
  /** Sends READY=1, which ends systemd's start timeout and starts its hang detection (WatchdogSec). */
  ready(): void;
  /** Sends WATCHDOG=1, so that systemd does not restart the keeper as hung. */
  alive(): void;
}

const NAME = "watchdog";
/** SD_LISTEN_FDS_START: the number of the first file descriptor that systemd passes to a service. */
const FIRST = 3;

export function descriptorStore(environment: NodeJS.ProcessEnv, pid: number): DescriptorStore {
  const available = environment.NOTIFY_SOCKET !== undefined;
  const notify = (message: string) => () => (available ? notifySystemd(message) : undefined);
  return {
    available,
    inherited: inherited(environment, pid),
    // FDPOLL=0: systemd must keep the descriptor even if it signals an error or a hang-up.
    hold: (fd) => notifySystemd(`FDSTORE=1\nFDNAME=${NAME}\nFDPOLL=0`, fd),
    drop: notify(`FDSTOREREMOVE=1\nFDNAME=${NAME}`),
    ready: notify("READY=1"),
    alive: notify("WATCHDOG=1"),
  };
}

function inherited(environment: NodeJS.ProcessEnv, pid: number): number | undefined {
  if (environment.LISTEN_PID !== String(pid)) return undefined;
  const index = (environment.LISTEN_FDNAMES ?? "").split(":").indexOf(NAME);
  return index === -1 || index >= Number(environment.LISTEN_FDS) ? undefined : FIRST + index;
}
