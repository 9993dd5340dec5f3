import type { Guest } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import type { Ledger } from "../../ledger/index.ts";
import { type ChannelHandler, DEFAULT_PORT, type TlsIdentity } from "../../peer/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import type { VolumeRef } from "../../storage/drivers/index.ts";
import type { Bandwidth } from "./bandwidth.ts";
import type { ReverseReplication } from "./reverse-replication.ts";
import { Admission, type TransferServer, type Verdict } from "./transfer/index.ts";
import type { Transport } from "./transport.ts";

/** What replication between this cluster's nodes needs from the code that mirrors guests between sites. */
export interface MirroredGuests {
  /** Sends the last writes of a stopped or restored guest to the peer site. Never throws. */
  finalSync(guest: string, signal: AbortSignal): Promise<void>;
  /** Maps a mirrored guest's uid to its vmid at this site, where a standby may have no Guest object to look up. */
  vmidOf(uid: string): number | undefined;
  /** Whether the guest is mirrored, and this site is not known to be its only primary. */
  mayRunAtPeer(guest: Guest): Promise<boolean>;
  /** Whether node `from` of this site may send a mirror's standby copy here. Undefined if `vmid` is no standby. */
  mayForward(vmid: number, from: string): Verdict | undefined;
  /** Whether `vmid` belongs to a container that is mirrored to this site. Its volumes are file systems, not disks. */
  hasFileSystems(vmid: number): boolean;
  /** Called after a request of another node that may have changed this vmid's volumes. */
  onReceived(vmid: number): void;
  abortReceives(vmid: number): Promise<void>;
}

interface ReplicationReceiverOptions
  extends Pick<NodeContext, "node" | "host" | "clock" | "log" | "caches" | "storages" | "locks"> {
  readonly ledger: Pick<Ledger, "knowsLaterRun">;
  readonly transport: Transport;
  readonly bandwidth: Bandwidth;
  readonly reverseReplication: ReverseReplication;
  readonly running: (guest: string) => boolean | "unknown";
  readonly report: () => Promise<void>;
}

/** How often the server checks whether its certificate needs renewal or the CA has changed. */
const IDENTITY_EVERY_MS = 30_000;
const REMOVAL_POLL_MS = 200;

/** Hooks that run before a copy is changed, to preserve synchronously replicated writes, which are in its clone. */
export interface CloneGuard {
  /** Cleans up clones left by synchronous replication. Called before an incoming replication run lists the copies. */
  beforeRun(vmid: number): Promise<void>;
  beforeRemoval(volume: VolumeRef, job: string): Promise<void>;
  /**
   * Ends the guest's synchronous replication to this node. Writes that may be needed become recovery points. Awaited
   * before a copy itself becomes a recovery point, and before a mirror uses the copies.
   * @param volume if given, nothing is done unless this volume is replicated synchronously
   */
  save(vmid: number, volume?: VolumeRef): Promise<void>;
}

/** The receiving side of replication: runs the node's transfer server and connects it to the admission checks. */
export class ReplicationReceiver {
  mirrored: MirroredGuests | undefined;
  /** Handles live migration connections. `isAwaited`: whether a guest is migrating here from the node `peer`. */
  channels: { readonly handler: ChannelHandler; readonly isAwaited: (peer: string) => boolean } | undefined;
  /**
   * Handlers for incoming connections from other agents, keyed by the name in the request, such as "synchronous". A
   * connection with any other name belongs to a live migration, and goes to `channels.handler`.
   */
  readonly named = new Map<string, ChannelHandler>();
  clones: CloneGuard | undefined;
  recoveryPointsCreated = 0;
  readonly #options: ReplicationReceiverOptions;
  readonly #starts = new KeyedMutex();
  #server: TransferServer | undefined;
  #served: TlsIdentity | undefined;
  #identityAt = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicationReceiverOptions) {
    this.#options = options;
  }

  /** The transfer server's address and port. Undefined until it listens. */
  get endpoint(): { address: string; port: number } | undefined {
    return this.#server === undefined ? undefined : { address: this.#address() ?? "", port: this.#server.port };
  }

  async listenOn(addresses: readonly string[]): Promise<void> {
    await this.#server?.listenOn(addresses);
  }

  async abortReceives(vmid: number): Promise<void> {
    const { reverseReplication } = this.#options;
    await Promise.all([
      this.#server?.abortReceives(vmid),
      this.mirrored?.abortReceives(vmid),
      reverseReplication.forget(vmid),
    ]);
  }

  async close(): Promise<void> {
    await this.#server?.close();
  }

  /**
   * Starts the transfer server while the API server is unreachable, so that an incoming live migration can finish. Only
   * the migration's source node may connect, and it cannot access volumes. Uses the node's last certificate.
   */
  async serveAt(addresses: readonly string[]): Promise<void> {
    await this.#starts.run("server", async () => {
      if (this.#server !== undefined || addresses[0] === undefined) return;
      const server = await this.#startServer(await this.#options.transport.identity.last(), addresses[0]);
      await server.listenOn(addresses);
    });
  }

  /** Starts the transfer server once the node has a certificate, and keeps the certificate renewed. */
  async keep(): Promise<void> {
    const address = this.#address();
    const now = this.#options.clock.elapsedMs();
    if (address === undefined || (this.#server !== undefined && now - this.#identityAt < IDENTITY_EVERY_MS)) return;
    const identity = await this.#options.transport.identity.current([address]);
    this.#identityAt = now;
    await this.#starts.run("server", async () => {
      if (this.#server === undefined) await this.#startServer(identity, address);
      // Switch the running transfer server to the node's renewed TLS certificate.
      else if (identity !== this.#served) this.#server.setIdentity(identity);
      this.#served = identity;
    });
  }

  async #startServer(identity: TlsIdentity, address: string): Promise<TransferServer> {
    const { node, host, log, storages, caches, running, reverseReplication, bandwidth } = this.#options;
    const admission = new Admission({ node, ...caches.admission, running, ledger: this.#options.ledger });
    this.#server = await this.#options.transport.serve({
      host,
      clock: this.#options.clock,
      storage: (name) => storages.of(name),
      identity,
      listen: { address, port: DEFAULT_PORT },
      isMember: (peer) => this.channels?.isAwaited(peer) || admission.isMember(peer),
      vmidOf: (uid) => admission.vmidOf(uid) ?? this.mirrored?.vmidOf(uid),
      mayList: async (vmid, from) => {
        while (this.#isRemoving(vmid)) await this.#options.clock.sleep(REMOVAL_POLL_MS);
        const forwarded = this.mirrored?.mayForward(vmid, from);
        const verdict = forwarded ?? admission.mayList(vmid, from);
        if (verdict.allowed) await (forwarded ? this.clones?.save(vmid) : this.clones?.beforeRun(vmid));
        if (verdict.allowed)
          await reverseReplication.begins(vmid, from, () => admission.mayReceive(vmid, from).allowed);
        return verdict;
      },
      mayReceive: async (vmid, from) => this.mirrored?.mayForward(vmid, from) ?? admission.mayReceive(vmid, from),
      beforeRemoval: (volume, job) => this.clones?.beforeRemoval(volume, job),
      beforeSetAside: (volume) => this.clones?.save(volume.vmid, volume),
      onChanged: (vmid) => {
        this.mirrored?.onReceived(vmid);
        void reverseReplication.received(vmid);
      },
      hasFileSystems: (vmid) => admission.hasFileSystems(vmid) || this.mirrored?.hasFileSystems(vmid) === true,
      sharedLimit: (address) => bandwidth.receivingAt(address),
      report: this.#options.report,
      channels: () => {
        const { handler } = this.channels ?? {};
        return handler && ((peer, request) => (this.named.get(request.migration) ?? handler)(peer, request));
      },
      onRecoveryPoint: () => this.recoveryPointsCreated++,
      log: log.child({ part: "transfer" }),
    });
    log.info({ address, port: this.#server.port }, "transfers are served");
    return this.#server;
  }

  /** Whether a leftover is being destroyed. A transfer must not begin meanwhile, or it could choose that as its base. */
  #isRemoving(vmid: number): boolean {
    const { caches, locks } = this.#options;
    return locks
      .guests()
      .some((name) => caches.guest(name)?.status?.vmid === vmid && locks.isHeld(name, "DiskRemoval"));
  }

  /** This node's address on its first corosync link, from `ClusterNode.status.links`. */
  #address(): string | undefined {
    return this.#options.caches.self()?.status?.links?.find((link) => link.address !== undefined)?.address;
  }
}
