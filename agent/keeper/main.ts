import { parseArgs } from "node:util";
import { systemClock } from "../../lib/clock.ts";
import { processLog } from "../../lib/log.ts";
import { CorosyncView, cmapReader } from "./ask-corosync.ts";
import { type KeeperConfig, loadConfig, POLL_MS } from "./config.ts";
import {
  cmapLibrary,
  loadCmapLibrary,
  loadQuorumLibrary,
  quorumLibrary,
  trafficLibrary,
} from "./corosync-library/index.ts";
import { descriptorStore } from "./descriptor-store.ts";
import { watchdogDevice } from "./device.ts";
import { Keeper } from "./keeper.ts";
import { loadSystemd, lockProgram, raisePriority, releaseStartedPages } from "./libc.ts";
import { Refused } from "./protocol.ts";
import { resetMachine, resetWhenOverdue } from "./self-reset/index.ts";
import { listen } from "./server.ts";
import { proofRecord, readBootId, stateFile } from "./state-file.ts";
import { hostVacancy } from "./vacancy/index.ts";

/** Time allowed in each loop iteration, beyond the corosync query, for evaluating the answer and petting. */
const ROUND_GRACE_MS = 1000;

/** Timeout for reading corosync's configuration and link statistics. */
const CMAP_LIMIT_MS = 2000;

const USAGE = `usage: quorate keeper [--config FILE] [--state FILE] [--socket PATH] [--release NAME] [--reset-host] [--self-check]

Owns the host's watchdog: once armed, the keeper pets it only while the host's own corosync proves quorum.
--reset-host also resets the host directly if the watchdog has not fired at its timeout.
--self-check shows that the program loads on this host, and ends.
`;

const OPTIONS = {
  config: { type: "string", default: "/etc/quorate/keeper.json" },
  state: { type: "string", default: "/var/lib/quorate/keeper-state.json" },
  socket: { type: "string", default: "/run/quorate/keeper.sock" },
  release: { type: "string", default: "unknown" },
  "reset-host": { type: "boolean", default: false },
  "self-check": { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

/** Loads every host library that the keeper needs for petting. @throws Error */
function selfCheck(): void {
  loadSystemd();
  loadQuorumLibrary();
  loadCmapLibrary();
}

function corosyncView(config: KeeperConfig, nowMs: () => number): CorosyncView {
  const quorum = quorumLibrary();
  return new CorosyncView({
    library: { ask: () => quorum.ask(), traffic: trafficLibrary() },
    timeoutMs: config.corosyncTimeoutMilliseconds,
    contactMaxAgeMs: config.contactMaxAgeMilliseconds,
    nowMs,
  });
}

/** Runs the keeper. Exits on SIGTERM without disarming the watchdog. */
export async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({ args, options: OPTIONS });
  if (values.help) return void process.stdout.write(USAGE);
  if (values["self-check"]) return selfCheck();
  const log = processLog("keeper");
  const config = loadConfig(values.config);
  const nowMs = () => systemClock.elapsedMs();
  const store = descriptorStore(process.env, process.pid);
  const corosync = corosyncView(config, nowMs);
  const cmap = cmapReader(cmapLibrary(), CMAP_LIMIT_MS);
  try {
    raisePriority();
  } catch (error) {
    log.warn({ error: String(error) }, "not before other processes: a starved host may cost itself");
  }
  const keeper = new Keeper({
    config,
    release: values.release,
    bootId: readBootId(),
    device: watchdogDevice(config.device, config.sysfs),
    store,
    state: stateFile(values.state),
    record: proofRecord(`${values.socket}.proof`),
    ask: corosync.ask,
    nowMs,
    wallTime: () => new Date(systemClock.wallMs()).toISOString(),
    log,
  });
  const vacancy = hostVacancy(`${values.socket}.occupied`, nowMs);
  const answer = vacancy.serve(async ({ op, ...more }) => {
    if (op === "quorum") return corosync.freshReply();
    if (op !== "cmap") return keeper.handle({ op, ...more });
    if (corosync.reply.state !== "Running") throw new Refused("CorosyncSilent", corosync.reply.message ?? "");
    return { ok: true, ...(await cmap()) };
  });
  const server = await listen(values.socket, answer);
  log.info({ release: values.release, device: config.device, armed: keeper.isArmed }, "keeper started");

  try {
    releaseStartedPages();
    lockProgram();
  } catch (error) {
    log.warn({ error: String(error) }, "not locked in memory: swapping may cost the host");
  }

  const stop = new AbortController();
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => stop.abort());
  if (values["reset-host"]) void resetWhenOverdue({ keeper, sleep: systemClock.sleep, reset: resetMachine, log });
  let roundBegan = nowMs();
  // Heartbeat to systemd. It pauses when a loop iteration takes too long, so that a hung keeper is restarted.
  const alive = setInterval(() => {
    if (nowMs() - roundBegan <= config.corosyncTimeoutMilliseconds + ROUND_GRACE_MS) store.alive();
  }, POLL_MS);
  for (let round = 0; !stop.signal.aborted; round += 1) {
    roundBegan = nowMs();
    await keeper.tick();
    vacancy.poll(keeper.isArmed);
    // Report readiness to systemd only after the first iteration, which loads corosync's libraries and may be slow.
    if (round === 0) store.ready();
    await systemClock.sleep(Math.max(50, roundBegan + POLL_MS - nowMs()), stop.signal).catch(() => {});
  }
  clearInterval(alive);
  if (keeper.isArmed)
    log.warn("ended while armed: the watchdog is not closed, and the host resets unless another keeper takes over");
  else log.info("keeper ended");
  server.close();
  await keeper.flush();
  process.exit(0);
}
