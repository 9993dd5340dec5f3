import {
  CLUSTER_NODES,
  type ClusterNode,
  type FenceAnswer,
  type FenceOrder,
  nodeLeaseName,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type KubeApi, LEASES, leaseTerm } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import type { DeviceOpener } from "./open-devices.ts";
import { switchOff } from "./switch-off.ts";

export interface FenceWorkOptions extends Pick<NodeContext, "node" | "namespace" | "clock" | "log"> {
  readonly devices: Pick<DeviceOpener, "open">;
  readonly client: Pick<KubeApi, "get">;
  readonly nodes: () => readonly ClusterNode[];
  /** Whether the local corosync has recently reported quorum. */
  readonly quorate: () => boolean;
  /** The other members of this host's corosync. */
  readonly members: () => readonly string[];
  /** Writes the results of fence orders to this node's status. */
  readonly report: () => Promise<void>;
}

const MESSAGE_LIMIT = 512;

/** Powers other hosts off through their fence devices when the CRM orders it. Each order is executed once. */
export class FenceWork {
  readonly #options: FenceWorkOptions;
  readonly #underWay = new Set<string>();
  readonly #answers = new Map<string, FenceAnswer>();

  constructor(options: FenceWorkOptions) {
    this.#options = options;
  }

  /** This node's results of the CRM's current power-off orders, including results from before an agent restart. */
  get answers(): readonly FenceAnswer[] {
    const { node, nodes } = this.#options;
    const all = nodes();
    const asked = new Set(all.map(({ status }) => status?.fence?.order?.uid));
    const written = all.find(({ metadata }) => metadata.name === node)?.status?.fenceAnswers ?? [];
    const answers = new Map(written.map((answer) => [answer.uid, answer]));
    for (const [uid, answer] of this.#answers) answers.set(uid, answer);
    return [...answers.values()].filter(({ uid }) => asked.has(uid));
  }

  /** Starts, in the background, each power-off of another host that the CRM has assigned to this node. */
  reconcile(): void {
    const { node, nodes } = this.#options;
    const answered = new Set(this.answers.map(({ uid }) => uid));
    for (const uid of this.#answers.keys()) if (!answered.has(uid)) this.#answers.delete(uid);
    for (const lost of nodes()) {
      const order = lost.status?.fence?.order;
      if (order?.nodeName !== node || answered.has(order.uid) || this.#underWay.has(order.uid)) continue;
      this.#underWay.add(order.uid);
      void this.#carryOut(lost, order).finally(() => this.#underWay.delete(order.uid));
    }
  }

  async #carryOut(lost: ClusterNode, order: FenceOrder): Promise<void> {
    const { log, report } = this.#options;
    const { uid } = order;
    const nodeName = lost.metadata.name;
    log.warn({ node: nodeName, uid, level: order.level }, `ordered to switch ${nodeName} off`);
    try {
      const devices = await this.#switchOff(lost, order);
      this.#answers.set(uid, { uid, nodeName, outcome: "Off", message: `${devices} confirmed that it is off` });
      log.warn({ node: nodeName, uid, devices }, `${nodeName} is off`);
    } catch (error) {
      const { reason, message } = classify(error);
      this.#answers.set(uid, { uid, nodeName, outcome: "Failed", message: message.slice(0, MESSAGE_LIMIT) });
      log.error({ node: nodeName, uid, reason }, `${nodeName} is not proven off: ${message}`);
    }
    // If publishing the power-off's result fails, the next update of this ClusterNode's status includes it.
    await report().catch((error: unknown) => log.warn({ reason: classify(error).reason }, "the answer waits"));
  }

  /** Powers the lost host off. @returns the names of the fence devices that report the host as off */
  async #switchOff(lost: ClusterNode, order: FenceOrder): Promise<string> {
    const { name } = lost.metadata;
    const devices = (lost.spec.fencing.devices ?? []).filter(({ level }) => level === order.level);
    if (devices.length === 0)
      throw new QuorateError("InvalidDevice", `${name} has no fence device of level ${order.level} any more`);
    const agents = await this.#options.devices.open(lost, devices);
    await switchOff(agents, () => this.#requireInForce(lost, order), this.#options.clock);
    return agents.map((agent) => agent.name).join(", ");
  }

  /**
   * Checks that the fence order still applies. Bypasses the cache, which may not show yet that the host is back.
   * @throws QuorateError OrderOutdated, ApiError
   */
  async #requireInForce(lost: ClusterNode, { uid, boot, renewTime }: FenceOrder): Promise<void> {
    const { client, namespace, quorate, members } = this.#options;
    const { name, generation } = lost.metadata;
    const [node, lease] = await Promise.all([
      client.get(CLUSTER_NODES, { namespace, name }),
      client.get(LEASES, { namespace, name: nodeLeaseName(name) }),
    ]);
    const leave = (why: string) => new QuorateError("OrderOutdated", `${name} is left alone: ${why}`);
    if (node?.status?.fence?.order?.uid !== uid) throw leave("the order was taken back");
    if (node.metadata.generation !== generation) throw leave("its settings have changed since");
    if (lease === undefined || leaseTerm(lease) !== boot) throw leave("its Lease is that of another boot");
    if (!quorate()) throw leave("this host has no quorum");
    if (renewTime === undefined) return; // a person asked for it
    if (lease.spec?.renewTime !== renewTime) throw leave("its agent has renewed its Lease");
    if (members().includes(name)) throw leave("it is a member again");
  }
}
