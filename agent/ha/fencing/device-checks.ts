import { type ClusterNode, type FenceDevice, type FenceDeviceCheck, nodeLeaseName } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { gauge, type KubeApi, LEASES } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import type { DeviceOpener } from "./open-devices.ts";

export interface DeviceChecksOptions extends Pick<NodeContext, "node" | "namespace" | "clock"> {
  readonly client: Pick<KubeApi, "get">;
  readonly devices: Pick<DeviceOpener, "open">;
  readonly nodes: () => readonly ClusterNode[];
  readonly quorate: () => boolean;
  /** The other members of this host's corosync. */
  readonly members: () => readonly string[];
}

const EVERY_MS = 300_000;
/** How long to watch a Lease for signs of a running agent, which renews it every two seconds. */
const RENEWALS_MS = 10_000;
const MESSAGE_LIMIT = 512;

const works = gauge("quorate_fence_device_works", "1 if the fence device of a node answered when it was asked last.", [
  "namespace",
  "node",
  "device",
]);

interface Checked {
  /** The ClusterNode's `metadata.generation` when its fence devices were checked. */
  readonly generation: number | undefined;
  readonly at: number;
  readonly checks: readonly FenceDeviceCheck[];
}

/**
 * Polls fence devices, so that faults show before a fence is needed. Each agent checks the devices of the corosync
 * member that precedes it by name, wrapping around. So every node has exactly one checker, without coordination.
 */
export class DeviceChecks {
  readonly #options: DeviceChecksOptions;
  readonly #checked = new Map<string, Checked>();
  #underWay = false;

  constructor(options: DeviceChecksOptions) {
    this.#options = options;
  }

  get results(): readonly FenceDeviceCheck[] {
    return [...this.#checked.values()].flatMap(({ checks }) => checks);
  }

  /** Starts the next due check of a node's fence devices in the background. */
  reconcile(): void {
    const { clock, nodes, quorate } = this.#options;
    if (this.#underWay || !quorate()) return;
    this.#forget();
    const due = nodes().find(({ metadata: { name, generation }, spec }) => {
      if ((spec.fencing.devices ?? []).length === 0 || !this.#isResponsibleFor(name)) return false;
      const last = this.#checked.get(name);
      return last === undefined || last.generation !== generation || clock.elapsedMs() - last.at >= EVERY_MS;
    });
    if (due === undefined) return;
    this.#underWay = true;
    void this.#check(due).finally(() => {
      this.#underWay = false;
    });
  }

  /** Forgets the results for nodes that another agent checks. A lost node's results stay: fencing it needs them. */
  #forget(): void {
    const { namespace, nodes, members } = this.#options;
    const withDevices = nodes().filter(({ spec }) => (spec.fencing.devices ?? []).length > 0);
    const names = new Set(withDevices.map(({ metadata }) => metadata.name));
    for (const [node, { checks }] of this.#checked) {
      if (names.has(node) && (this.#isResponsibleFor(node) || !members().includes(node))) continue;
      this.#checked.delete(node);
      for (const { deviceName: device } of checks) works.remove({ namespace, node, device });
    }
  }

  #isResponsibleFor(name: string): boolean {
    const { node, members } = this.#options;
    if (!members().includes(name)) return false;
    const others = [node, ...members()].filter((each) => each !== name).sort();
    return (others.find((each) => each > name) ?? others[0]) === node;
  }

  async #check(node: ClusterNode): Promise<void> {
    const { clock, namespace } = this.#options;
    const { name, generation } = node.metadata;
    const before = this.#checked.get(name)?.checks ?? [];
    const checks: FenceDeviceCheck[] = [];
    for (const device of node.spec.fencing.devices ?? []) checks.push(await this.#ask(node, device));
    this.#checked.set(name, { generation, at: clock.elapsedMs(), checks });
    for (const { deviceName: device } of before) works.remove({ namespace, node: name, device });
    for (const { deviceName: device, outcome } of checks)
      works.set({ namespace, node: name, device }, outcome === "Works" ? 1 : 0);
  }

  async #ask(node: ClusterNode, device: FenceDevice): Promise<FenceDeviceCheck> {
    const { name } = node.metadata;
    const check = { nodeName: name, deviceName: device.name };
    try {
      const [agent] = await this.#options.devices.open(node, [device]);
      const power = await agent?.status();
      if (power === "On" || !(await this.#isRenewingLease(name))) return { ...check, outcome: "Works" };
      const message = `fence device ${device.name} reports that ${name} is off, while its agent is running: it belongs to another host or plug, so HA does not use it; correct spec.fencing.devices`;
      return { ...check, outcome: "Mistaken", message };
    } catch (error) {
      return { ...check, outcome: "Failed", message: classify(error).message.slice(0, MESSAGE_LIMIT) };
    }
  }

  /** Whether the node renews its Lease twice, which proves that it has power. One renewal could predate this call. */
  async #isRenewingLease(name: string): Promise<boolean> {
    const { client, clock, namespace } = this.#options;
    const renewals = new Set<string | undefined>();
    for (const until = clock.elapsedMs() + RENEWALS_MS; clock.elapsedMs() < until; await clock.sleep(500)) {
      const lease = await client.get(LEASES, { namespace, name: nodeLeaseName(name) });
      renewals.add(lease?.spec?.renewTime);
      if (renewals.size >= 3) return true;
    }
    return false;
  }
}
