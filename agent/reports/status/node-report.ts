import { isDeepStrictEqual } from "node:util";
import { CLUSTER_NODES, type ClusterNodeStatus } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { CorosyncObserver } from "../../cluster/corosync/index.ts";
import { certificateExpiry } from "../../cluster/identity/index.ts";
import type { KeyStatus, Membership } from "../../cluster/membership/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import type { ReportedMode } from "../../ha/lrm/step/index.ts";
import type { KeeperSupervisor } from "../../ha/watchdog/index.ts";
import type { Hardware } from "../../host/index.ts";
import type { NodeAgentOptions } from "../../options.ts";
import { writeStatus } from "../../runtime/index.ts";
import type { AdoptionScanner } from "./adoption-scanner.ts";
import { setLinkMetrics } from "./link-metrics.ts";
import { hostAddresses, hostCapacity, type NodeFacts, nodeStatus } from "./node-status.ts";

export interface NodeReportOptions extends Pick<NodeContext, "node" | "namespace" | "client" | "clock" | "log"> {
  readonly mode: NodeAgentOptions["mode"];
  readonly release: string;
  readonly caches: Pick<NodeCaches, "self" | "nodes" | "isAdopted" | "guests" | "cluster">;
  readonly corosync: CorosyncObserver;
  readonly keeper: KeeperSupervisor;
  readonly membership: Pick<Membership, "lastLoad" | "newerConf" | "isCleanupPending">;
  readonly key: () => Promise<KeyStatus>;
  readonly guestsHere: () => readonly string[];
  readonly transfer: () => NodeFacts["transfer"];
  readonly usage: () => NodeFacts["usage"];
  readonly confinement: () => NodeFacts["confinement"];
  readonly storageFacts: () => NodeFacts["storages"];
  readonly machines: () => NodeFacts["machines"];
  readonly containers: () => NodeFacts["containers"];
  readonly found: AdoptionScanner;
  readonly qdevice: () => NodeFacts["qdevice"];
  /** Overrides the host's IP addresses, CPU count and memory size, which are otherwise read from the kernel. */
  readonly hardware: Hardware | undefined;
  /** Called after the status was written, with the new status and the one before. */
  readonly onWritten: (before: ClusterNodeStatus | undefined, now: ClusterNodeStatus) => void;
}

type Answers = () => Pick<NodeFacts, "fencing" | "prechecks">;

const CAPACITY_MS = 60_000;

/** Writes the agent's fields of ClusterNode.status whenever they have changed. */
export class NodeReport {
  readonly #options: NodeReportOptions;
  readonly #hardware: Hardware;
  #mode: ReportedMode = "Idle";
  #epoch: number | undefined;
  #answers: Answers | undefined;
  #written: ClusterNodeStatus | undefined;
  #isForgotten = false;
  #writing: Promise<void> = Promise.resolve();
  #capacity: { readonly at: number; readonly is: NodeFacts["capacity"] } | undefined;

  constructor(context: ContextOf<NodeReportOptions>, collaborators: Collaborators<NodeReportOptions>) {
    const options = { ...context, ...collaborators };
    this.#options = options;
    this.#hardware = options.hardware ?? { addresses: hostAddresses, capacity: hostCapacity };
  }

  /** Adds fence device and precheck results to ClusterNode.status. Their provider is constructed after this object. */
  include(answers: Answers): void {
    this.#answers = answers;
  }

  /** Sets the LRM's mode, and the `leaseTransitions` of the Lease that it holds, for the next status write. */
  setLrmState(mode: ReportedMode, epoch: number | undefined): void {
    this.#mode = mode;
    this.#epoch = epoch;
  }

  /** Resolves once the API server has a status at least as recent as this call. */
  async write(bootId: string): Promise<void> {
    // Serialize the writes of ClusterNode.status, so that an older one cannot overtake and replace a newer one.
    const written = this.#writing.then(() => this.#write(bootId));
    this.#writing = written.catch(() => undefined);
    await written;
  }

  async #write(bootId: string): Promise<void> {
    const { clock, client, node, caches, corosync, key } = this.#options;
    const self = caches.self();
    if (self === undefined) return;
    await corosync.refresh();
    // Prefer the status that this agent last wrote, because the cached ClusterNode may not have it yet.
    const before = this.#written ?? self.status;
    const facts = { ...this.#facts(bootId), key: await key(), ...(await this.#findings()) };
    const status = nodeStatus(facts, before, self.metadata.generation ?? 0, rfc3339(clock.wallMs()));
    setLinkMetrics(this.#options.namespace, status.linkStatus);
    // Rewrite even an unchanged status if the ClusterNode has lost essential fields.
    const isThere = isDeepStrictEqual(essentials(self.status), essentials(status));
    if (isThere && !this.#isForgotten && isDeepStrictEqual(status, this.#written)) return;
    await writeStatus({ client, node }, CLUSTER_NODES, self, status);
    this.#written = status;
    this.#isForgotten = false;
    this.#options.onWritten(before, status);
  }

  /** Makes the next report write the status even if it is unchanged. */
  forgetWrites(): void {
    this.#isForgotten = true;
  }

  /** The guests and disks already on this host, which a newly created Cluster or an unbound Guest could adopt. */
  async #findings(): Promise<Pick<NodeFacts, "found" | "sought">> {
    const { caches, found, log, node } = this.#options;
    if (!caches.isAdopted()) return { found: await found.observe() };
    const guests = caches.guests();
    if (guests.every(({ status }) => status?.nodeName !== undefined)) return {};
    try {
      return { sought: await found.searchFor(await found.prepareChosen(guests, node)) };
    } catch (error) {
      // A failed search for guests' disks must not keep the rest of ClusterNode.status from being written.
      log.warn(
        { reason: classify(error).reason },
        `cannot search for guests without a node: ${classify(error).message}`,
      );
      return {};
    }
  }

  #facts(bootId: string): Omit<NodeFacts, "key"> {
    const {
      client,
      clock,
      mode,
      release,
      corosync,
      keeper,
      caches,
      membership,
      guestsHere,
      transfer,
      usage,
      confinement,
      qdevice,
    } = this.#options;
    const watchdog = keeper.status;
    const message = keeper.armingProblem ?? keeper.problem ?? watchdog?.error;
    return {
      release,
      mode,
      bootId,
      corosync: corosync.status,
      lastLoad: membership.lastLoad,
      newerConf: membership.newerConf,
      isCleanupPending: membership.isCleanupPending,
      storages: this.#options.storageFacts(),
      names: new Map(
        caches
          .nodes()
          .flatMap(({ metadata, status }) => (status?.nodeId === undefined ? [] : [[status.nodeId, metadata.name]])),
      ),
      addresses: this.#hardware.addresses(),
      ...assignedLinks(caches),
      lrm: {
        mode: this.#mode === "Disarmed" ? "Idle" : this.#mode,
        epoch: this.#epoch,
        activeGuests: guestsHere().length,
      },
      watchdog:
        watchdog === undefined
          ? undefined
          : {
              device: watchdog.device,
              ...(watchdog.identity === undefined ? {} : { identity: watchdog.identity }),
              ...(watchdog.timeoutSeconds === undefined ? {} : { timeoutSeconds: watchdog.timeoutSeconds }),
              armed: watchdog.armed,
              ...(watchdog.outlived === undefined ? {} : { outlived: watchdog.outlived }),
              ...(message === undefined ? {} : { message }),
            },
      keeperProblem: keeper.problem,
      armingProblem: keeper.armingProblem,
      longestWatchdogTimeoutSeconds: keeper.longestTimeoutSeconds,
      transfer: transfer(),
      capacity: this.#capacityNow(),
      usage: usage(),
      confinement: confinement(),
      machines: this.#options.machines(),
      containers: this.#options.containers(),
      qdevice: qdevice(),
      ...this.#answers?.(),
      clientCertificate: client.clientCertificate && certificateExpiry(client.clientCertificate, clock.wallMs()),
    };
  }

  /** The host's CPU count and memory. Cached, because `os.cpus()` is slow: it reads the details of every CPU. */
  #capacityNow(): NodeFacts["capacity"] {
    const now = this.#options.clock.elapsedMs();
    if (this.#capacity === undefined || now - this.#capacity.at >= CAPACITY_MS)
      this.#capacity = { at: now, is: this.#hardware.capacity() };
    return this.#capacity.is;
  }
}

/** The fields of ClusterNode.status that fencing and replication rely on. */
function essentials({ agent, corosync, watchdog }: ClusterNodeStatus = {}): unknown[] {
  return [agent?.bootId, agent?.transferEndpoint, corosync?.configVersion, watchdog?.longestTimeoutSeconds];
}

/** This host's configured link addresses, optional links and networks, from its ClusterNode and the Cluster. */
function assignedLinks(
  caches: Pick<NodeCaches, "self" | "cluster">,
): Pick<NodeFacts, "assigned" | "optionalLinks" | "linkNetworks"> {
  const self = caches.self();
  const links = caches.cluster()?.spec.links ?? [];
  return {
    ...(self === undefined ? {} : { assigned: { name: self.metadata.name, links: self.status?.links ?? [] } }),
    linkNetworks: links.flatMap(({ network }) => network ?? []),
    optionalLinks: new Set(links.flatMap(({ number, optional }, index) => (optional ? [number ?? index] : []))),
  };
}
