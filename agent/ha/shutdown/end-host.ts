import { classify } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import { readShutdownRecord } from "./cluster/record.ts";
import { shutdownKind } from "./kind.ts";
import { readShutdownAnswer, type ShutdownAnswer, writeShutdownRequest } from "./request.ts";
import { readStopTimeouts, secondsOf, shutdownLimits } from "./stop-timeouts.ts";

export interface EndHostParts extends Pick<NodeContext, "host" | "clock" | "log"> {
  readonly guests: {
    /** All guests that may have a process on this host, under HA or not. Throws if that cannot be determined. */
    running(): Promise<readonly string[]>;
    /** Asks each machine to shut down, and kills it at the time-out. */
    stopMachines(timeoutSeconds: (guest: string) => number, onKill: (guest: string) => void): Promise<void>;
  };
  readonly keeper: { status(): Promise<{ armed: boolean }>; disarm(): Promise<unknown> };
}

/** How long a host shutdown waits for an unresponsive agent, which may have crashed or exited. */
const SILENT_MS = 30_000;
/** How long to wait for an unresponsive agent if no guest runs and the watchdog is disarmed. */
const SILENT_IDLE_MS = 4_000;
const POLL_MS = 250;

/**
 * Delays the host's shutdown while the agent stops or moves the guests, then gracefully stops remaining machines and
 * containers. If the agent did not finish, this disarms the watchdog in its place, provided that no guest is left.
 */
export async function endHost(parts: EndHostParts): Promise<void> {
  const { host, log, guests } = parts;
  const kind = await shutdownKind(host);
  if (kind === undefined) {
    log.info("the host does not go down: nothing is done");
    return;
  }
  await writeShutdownRequest(host, { kind });
  log.info({ kind }, "the host goes down; waiting for the agent");
  const timeouts = await readStopTimeouts(host);
  const cluster = await readShutdownRecord(host);
  const deadline = cluster?.bootIds.includes(await host.bootId()) ? cluster.deadline : Number.POSITIVE_INFINITY;
  const capped = (seconds: number) =>
    Math.max(0, Math.min(seconds, Math.floor((deadline - parts.clock.elapsedMs()) / 1000)));
  const answered = await agentDone(parts, capped(shutdownLimits(timeouts).agent) * 1000);
  if (!answered) log.warn("the agent does not answer: machines are stopped in order, nothing is given away");
  await guests
    .stopMachines(
      (guest) => capped(secondsOf(timeouts, guest)),
      (guest) => log.warn({ guest }, "the guest has not shut down in time, and is killed"),
    )
    .catch((error) => log.error({ reason: classify(error).reason }, classify(error).message));
  if (!answered) await closeWatchdog(parts);
  log.info("the host may go down");
}

/** Waits for the agent to stop or move the guests for a host shutdown. @returns false on a timeout */
async function agentDone({ host, clock, guests, keeper }: EndHostParts, limitMs: number): Promise<boolean> {
  const began = clock.elapsedMs();
  const isIdle = async () => !(await keeper.status()).armed && (await guests.running()).length === 0;
  const silentMs = (await isIdle().catch(() => false)) ? SILENT_IDLE_MS : SILENT_MS;
  let last: ShutdownAnswer | undefined;
  let changedAt = began;
  for (;;) {
    const now = clock.elapsedMs();
    const answer = await readShutdownAnswer(host);
    if (answer?.done === true) return true;
    if (answer !== undefined && answer.beat !== last?.beat) changedAt = now;
    last = answer ?? last;
    const allowed = last === undefined ? silentMs : SILENT_MS;
    if (now - changedAt > allowed || now - began > limitMs) return false;
    await clock.sleep(POLL_MS);
  }
}

/** Disarms the watchdog if no guest runs. None can start later, since systemd starts no units during a shutdown. */
async function closeWatchdog(parts: EndHostParts): Promise<void> {
  const { guests, keeper, log } = parts;
  try {
    if (!(await keeper.status()).armed) return;
    const left = await guests.running();
    if (left.length > 0) {
      log.error({ guests: left }, "guests are left: the watchdog stays armed, and may reset this host");
      return;
    }
    await disarm(parts);
    log.info("no guest is left: the watchdog is closed");
  } catch (error) {
    log.error({ reason: classify(error).reason }, `the watchdog stays as it is: ${classify(error).message}`);
  }
}

/** Retries for a slow disk: the keeper may be busy with the agent's last request, or answer this one too late. */
async function disarm({ keeper, clock }: EndHostParts): Promise<unknown> {
  const deadline = clock.elapsedMs() + SILENT_MS;
  for (;;) {
    try {
      return await keeper.disarm();
    } catch (error) {
      if (!["Busy", "KeeperUnreachable"].includes(classify(error).reason) || clock.elapsedMs() > deadline) throw error;
    }
    await clock.sleep(POLL_MS);
  }
}
