import { isIP } from "node:net";
import { parseArgs } from "node:util";
import { CLUSTER_NODES, type ClusterNode } from "../crds/index.ts";
import { classify, QuorateError } from "../lib/errors.ts";
import { type HealthServer, KubeClient, serveHealth, WatchCache } from "../lib/kube/index.ts";
import { type Logger, processLog } from "../lib/log.ts";
import { clusterClock } from "../lib/remote-clock.ts";
import { HostAssignment } from "./cluster/assignment/index.ts";
import { SignInWatch } from "./cluster/identity/index.ts";
import { Guests, lowerGuestPriority } from "./guests/drivers/index.ts";
import { isPreparingForShutdown } from "./ha/shutdown/index.ts";
import { RESUME_MS, resumeHeldGuests } from "./held-guests.ts";
import { type Host, type HostLock, localHost, ownRelease, podHost, takeHostLock } from "./host/index.ts";
import { releaseStartedPages } from "./keeper/index.ts";
import { NodeAgent, type NodeAgentOptions } from "./node-agent.ts";
import { namespaceWithMoves } from "./operations/migration/index.ts";
import { list, loop, PATHS, StateFile, text } from "./runtime/index.ts";

const USAGE = `usage: quorate agent --node-name NAME [--mode DaemonSet|SystemdUnit] [--kubeconfig FILE] [--metrics-port PORT]
       [--metrics-address ADDRESS]

The agent of this host: corosync's configuration, guests, replication, and the keeper of the watchdog. It serves the
ClusterNode of this name in the namespace that its Kubernetes Node names by the label quorate.dev/cluster-namespace (mode
DaemonSet) or the context of its kubeconfig (mode SystemdUnit). Guests, corosync and the keeper run on when it ends.
Metrics and health are served on ADDRESS (127.0.0.1) and PORT (9808).
`;

export const API_SERVERS = new StateFile<readonly string[]>(list(text), { use: undefined });

/** The liveness probe fails if the LRM loop, which runs every second, has not run for this long. */
const HANGS_AFTER_MS = 60_000;

/** Time allowed for the host's shutdown policy. Less than the pod's terminationGracePeriodSeconds. */
const HOST_ENDS_WITHIN_MS = 80_000;

/** How often an unassigned host checks whether it has been assigned to a cluster. */
const ASSIGNED_WITHIN_MS = 2_000;
const STILL_ASSIGNED_EVERY_MS = 1_000;
/** The lock file that excludes a second agent on this host, such as a force-deleted pod that is still running. */
const LOCK_PATH = PATHS.agentLock;
const LOCK_EVERY_MS = 1_000;
const SIGN_IN_EVERY_MS = 5_000;
/** Delay before releasing memory that only startup needed. By then all code is loaded and the keeper is installed. */
const STARTED_AFTER_MS = 30_000;
/** Sampling interval for event loop lag. The default of 10 ms would dominate an idle agent's CPU use. */
const LAG_EVERY_MS = 1_000;

interface Settings {
  readonly node: string;
  readonly mode: NodeAgentOptions["mode"];
  readonly kubeconfig: string | undefined;
  readonly port: number;
  readonly address: string;
}

/** Runs until SIGTERM or SIGINT. */
export async function main(args: string[]): Promise<void> {
  const settings = settingsOf(args);
  if (settings === undefined) return;
  const log = processLog("agent").child({ node: settings.node });
  const stop = new AbortController();
  const host = settings.mode === "DaemonSet" ? podHost() : localHost();
  const agents = new AgentProcess(settings, host, log);
  const end = async () => {
    await agents.end();
    stop.abort();
  };
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => void end());
  // Wait for any other agent on this host to exit before opening the health port, which both would use.
  await using lock = await theOnlyAgent(host, settings.mode, log, stop.signal);
  if (lock !== undefined) await agents.run(stop.signal);
}

/** Parses the agent's command line. For `--help` or invalid arguments, prints the usage and returns undefined. */
function settingsOf(args: string[]): Settings | undefined {
  const { values } = parseArgs({
    args,
    options: {
      "node-name": { type: "string", default: process.env.NODE_NAME ?? "" },
      mode: { type: "string", default: "SystemdUnit" },
      kubeconfig: { type: "string" },
      "metrics-port": { type: "string", default: "9808" },
      "metrics-address": { type: "string", default: "127.0.0.1" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return undefined;
  }
  const node = values["node-name"];
  const { mode, kubeconfig } = values;
  const hint = /[A-Z]/.test(node)
    ? ` ("${node}" has capitals, which no object has; "${node.toLowerCase()}" serves the host, too)`
    : "";
  const port = Number(values["metrics-port"]);
  const address = values["metrics-address"];
  if (
    /^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/.test(node) &&
    (mode === "DaemonSet" || mode === "SystemdUnit") &&
    Number.isInteger(port) &&
    isIP(address) !== 0
  )
    return { node, mode, kubeconfig, port, address };
  process.stderr.write(
    `quorate agent: --node-name must be the name of a ClusterNode${hint}, --mode DaemonSet or SystemdUnit, --metrics-address an IP address\n\n${USAGE}`,
  );
  process.exitCode = 64;
  return undefined;
}

/** Runs this host's NodeAgent, and replaces it when the host is assigned to another cluster. */
class AgentProcess {
  readonly #settings: Settings;
  readonly #host: Host;
  readonly #log: Logger;
  #agent: NodeAgent | undefined;
  #resuming: Promise<void> | undefined;
  /** An agent that was created before the API server was reachable, to finish interrupted live migrations. */
  #early: { readonly namespace: string; readonly agent: NodeAgent; readonly unused: AbortController } | undefined;

  constructor(settings: Settings, host: Host, log: Logger) {
    this.#settings = settings;
    this.#host = host;
    this.#log = log;
  }

  /**
   * Handles a termination signal. If the host is shutting down, applies the cluster's shutdown policy first, because a
   * kubelet may stop pods before systemd stops units.
   */
  async end(): Promise<void> {
    if (this.#agent !== undefined && (await isPreparingForShutdown(this.#host)))
      await this.#agent?.endHost(HOST_ENDS_WITHIN_MS);
  }

  async run(stop: AbortSignal): Promise<void> {
    const { node, mode, kubeconfig } = this.#settings;
    const log = this.#log;
    const client = KubeClient.fromKubeconfig(kubeconfig, { clock: clusterClock });
    const memory = {
      read: () => API_SERVERS.read(this.#host, PATHS.apiServers),
      write: (origins: readonly string[]) => API_SERVERS.write(this.#host, PATHS.apiServers, origins),
    };
    void client.followServers(memory, stop);
    const signIn = new SignInWatch(clusterClock, log);
    const signInTimer = setInterval(() => signIn.check(client.clientCertificate), SIGN_IN_EVERY_MS);
    const mine = new WatchCache({
      client,
      type: CLUSTER_NODES,
      fieldSelector: `metadata.name=${node}`,
      name: "agent-self",
      log,
    });
    const assignment = new HostAssignment({
      client,
      clock: clusterClock,
      log,
      node,
      configured: mode === "SystemdUnit" ? client.defaultNamespace : undefined,
      nodes: () => mine.list(),
    });
    const health = await this.#serveHealth(() => mine.synced);
    const started = setTimeout(() => giveBack(log), STARTED_AFTER_MS);
    void this.#resumeWithoutAgent(stop);
    await this.#settleMoves(client).catch((error: unknown) => log.error(classify(error).message));
    await mine.start();
    log.info({ mode, version: ownRelease().version }, "agent started");
    while (!stop.aborted) {
      const self = await assignment.choose().catch((error: unknown) => {
        log.warn({ err: classify(error).message }, "it is not known yet which cluster this host serves");
        return undefined;
      });
      if (self === undefined) await clusterClock.sleep(ASSIGNED_WITHIN_MS, stop).catch(() => undefined);
      else await this.#serve(self, client, mine, assignment, stop);
    }
    this.#early?.unused.abort();
    clearInterval(signInTimer);
    clearTimeout(started);
    await mine.stop();
    await health.close();
    log.info("agent ended; guests, corosync and the keeper run on");
  }

  /** Resumes guests that a snapshot left paused. Acts only while no NodeAgent runs, as when the API server is down. */
  #resumeWithoutAgent(signal: AbortSignal): Promise<void> {
    const guests = new Guests({ host: this.#host, storage: () => undefined });
    const resume = async () => {
      this.#resuming = this.#agent === undefined ? resumeHeldGuests(guests, this.#log) : undefined;
      await this.#resuming;
    };
    return loop("paused-guests", RESUME_MS, resume, { clock: clusterClock, log: this.#log, signal });
  }

  /**
   * Resolves interrupted live migrations, which may have left a guest paused. It needs no API server, because each
   * migration records the cluster's namespace in a file on the host.
   */
  async #settleMoves(client: KubeClient): Promise<void> {
    const namespace = await namespaceWithMoves(this.#host);
    if (namespace === undefined) return;
    this.#early = { namespace, agent: await this.#newAgent(namespace, client), unused: new AbortController() };
    await this.#early.agent.settleMoves(this.#early.unused.signal);
  }

  async #newAgent(namespace: string, client: KubeClient): Promise<NodeAgent> {
    const { node, mode } = this.#settings;
    const [host, log] = [this.#host, this.#log];
    const ofHost = { host, release: ownRelease(), accelerator: await accelerator(host) };
    return new NodeAgent({ node, namespace, mode, client, clock: clusterClock, log, ...ofHost });
  }

  /** Runs a NodeAgent for this ClusterNode until the host leaves the cluster. */
  async #serve(
    self: ClusterNode,
    client: KubeClient,
    mine: WatchCache<ClusterNode>,
    assignment: HostAssignment,
    stop: AbortSignal,
  ): Promise<void> {
    const { node } = this.#settings;
    const namespace = self.metadata.namespace ?? "";
    const ended = new AbortController();
    const early = this.#early;
    this.#early = undefined;
    if (early?.namespace !== namespace) early?.unused.abort();
    const agent = early?.namespace === namespace ? early.agent : await this.#newAgent(namespace, client);
    this.#agent = agent;
    void lowerGuestPriority(this.#host).catch((error: unknown) =>
      this.#log.warn(`guests keep their default priority: ${classify(error).message}`),
    );
    const watch = setInterval(() => {
      // Stop the NodeAgent if its ClusterNode was deleted, or recreated with a new uid.
      if (mine.synced && mine.get(`${namespace}/${node}`)?.metadata.uid !== self.metadata.uid) ended.abort();
      else void assignment.tell(namespace);
    }, STILL_ASSIGNED_EVERY_MS);
    try {
      // Finish resuming paused guests before the agent runs, or a guest that it pauses for a snapshot could be resumed.
      await this.#resuming?.catch(() => {});
      await agent.run(AbortSignal.any([stop, ended.signal]));
    } finally {
      clearInterval(watch);
      this.#agent = undefined;
    }
  }

  #serveHealth(isSynced: () => boolean): Promise<HealthServer> {
    const { port, address } = this.#settings;
    return serveHealth({
      port,
      host: address,
      health: {
        lrm: () => {
          const age = this.#agent === undefined ? 0 : clusterClock.elapsedMs() - this.#agent.aliveAt;
          return age > HANGS_AFTER_MS ? `the LRM has not gone round for ${Math.round(age / 1000)} s` : undefined;
        },
      },
      lagEveryMs: LAG_EVERY_MS,
      ready: { objects: () => (isSynced() ? undefined : "the API server has not answered yet") },
    });
  }
}

/** Frees the pages of program code that only startup needed. They are a third of an agent's memory. */
function giveBack(log: Logger): void {
  try {
    releaseStartedPages();
  } catch (error) {
    log.info({ reason: classify(error).message }, "pages that only the start needed stay in memory");
  }
}

/**
 * Waits for the lock that allows one agent per host. Two agents would renew the node's Lease under the same identity,
 * and both would manage its guests.
 * @returns undefined if `signal` aborts first
 */
async function theOnlyAgent(host: Host, mode: string, log: Logger, signal: AbortSignal): Promise<HostLock | undefined> {
  const me = `process ${process.pid}, ${mode}, since ${new Date(clusterClock.wallMs()).toISOString()}`;
  for (let lastLogged = ""; !signal.aborted;) {
    const lock = await takeHostLock(host, LOCK_PATH, me);
    if (typeof lock !== "string") return lock;
    if (lock !== lastLogged)
      log.error(
        { reason: "OtherAgent", holder: lock },
        `another agent serves this host (${lock}); this one begins nothing until that one has ended. If it should not be there, end it: a pod that was deleted by force may live on`,
      );
    lastLogged = lock;
    await clusterClock.sleep(LOCK_EVERY_MS, signal).catch(() => undefined);
  }
  return undefined;
}

/** Reads QEMU's accelerator from `qemu.accelerator` in the host's `/etc/quorate/agent.json`. Default: `Auto`. */
async function accelerator(host: Host): Promise<"Auto" | "KVM" | "TCG"> {
  const text = await host.readFile(PATHS.agentConfig);
  if (text === undefined) return "Auto";
  try {
    const wanted = (JSON.parse(text.toString()) as { qemu?: { accelerator?: unknown } }).qemu?.accelerator ?? "Auto";
    if (wanted === "Auto" || wanted === "KVM" || wanted === "TCG") return wanted;
    throw new QuorateError(
      "InvalidConfig",
      `qemu.accelerator is ${JSON.stringify(wanted)}; it must be Auto, KVM or TCG`,
    );
  } catch (error) {
    throw new QuorateError("InvalidConfig", `${PATHS.agentConfig}: ${classify(error).message}`);
  }
}
