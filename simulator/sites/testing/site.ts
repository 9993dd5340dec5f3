/** One of two clusters: its API server, controllers and hosts. */

import { CLUSTER_PEERS, CLUSTERS, GUEST_MIRRORS, type GuestMirror } from "../../../crds/index.ts";
import type { KubeApi } from "../../../lib/kube/index.ts";
import { admit } from "../../admission.ts";
import { MemoryApi, type StoreWrite } from "../../api/memory-api.ts";
import { AUTHKEY, beginCluster, CLUSTER, NAMESPACE, RELEASE } from "../../cluster-objects.ts";
import { ControllersPod } from "../../controllers-pod.ts";
import { Corosync } from "../../corosync.ts";
import type { Disks } from "../../disks/disks.ts";
import { STORAGES, withDefaults } from "../../disks/objects.ts";
import { STORAGE } from "../../disks/pool.ts";
import type { Guests } from "../../guests.ts";
import { FenceDevices } from "../../host/fence-device.ts";
import { SimulatedNode } from "../../host/node.ts";
import { Ports } from "../../host/ports.ts";
import { Network } from "../../network.ts";
import { Process } from "../../process.ts";
import type { Random } from "../../random.ts";
import type { Recorder } from "../../recorder.ts";
import { recordingLog } from "../../recording-log.ts";
import { DEFAULT_MEASURED, type Scenario } from "../../scenario.ts";
import type { Seams } from "../../seams.ts";
import type { VirtualTime } from "../../virtual-time.ts";
import type { SiteLink } from "../link.ts";

/** The state that both sites share. `guests` and `disks` span all hosts, so a guest running at both is detected. */
export interface Shared {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly recorder: Recorder;
  readonly guests: Guests;
  readonly disks: Disks;
  readonly link: SiteLink;
  readonly seams: Seams;
  readonly onWrite: (site: Site, write: StoreWrite) => void;
}

export class Site {
  readonly name: string;
  readonly api: MemoryApi;
  readonly admin: KubeApi;
  /** The offset of this site's API server clock from the true time, in milliseconds. */
  wallOffset = 0;
  readonly network = new Network();
  readonly nodes: SimulatedNode[];
  readonly pods: ControllersPod[];
  readonly #corosync: Corosync;
  readonly #scenario: Scenario;

  constructor(name: string, scenario: Scenario, shared: Shared) {
    const { time, random, recorder, link, seams } = shared;
    const now = () => time.now / 1000;
    this.name = name;
    this.#scenario = scenario;
    this.api = new MemoryApi(new Process(time, 0, () => this.wallOffset), {
      random: () => random.between(0, 1),
      admit: (write) => admit(this.api, write),
      withDefaults,
      onWrite: (write) => shared.onWrite(this, write),
      uidPrefix: name,
    });
    this.admin = this.api.client();
    this.#corosync = new Corosync(time, this.network, () => undefined);
    const nothing = () => undefined;
    const nodeOptions = {
      ...shared,
      api: this.api,
      network: this.network,
      corosync: this.#corosync,
      namespace: NAMESPACE,
      ports: new Ports(this.network, time),
      fenceDevices: new FenceDevices(() => ({ power: true, powerOff: nothing })),
      guestStarted: nothing,
      agentStarted: nothing,
      reloadRing: nothing,
      capacity: { cpu: 8, memoryBytes: 2 ** 36 },
      usage: () => DEFAULT_MEASURED,
      onReset: (node: SimulatedNode) => this.powerOff([node]),
      onDown: (node: SimulatedNode) => this.powerOff([node]),
      peers: (access: Parameters<SiteLink["of"]>[1]) => link.of(name, access),
    };
    this.nodes = Object.keys(scenario.nodes).map(
      (node, i) =>
        new SimulatedNode({ ...nodeOptions, name: node, number: i + 1, log: recordingLog(recorder, now, node) }),
    );
    const pod = { time, api: this.api, random, seams, log: recordingLog(recorder, now), releaseNamespace: RELEASE };
    this.pods = [
      new ControllersPod({ ...pod, name: `controllers-${name}`, hasDisks: true, hasPeers: true, onLeading: nothing }),
    ];
  }

  /** Creates this site's API objects, including the ClusterPeer for `peer`, and configures corosync on its hosts. */
  async begin(peer: string): Promise<void> {
    const conf = await beginCluster(this.admin, this.#scenario);
    await this.admin.mergePatch(
      CLUSTERS,
      { namespace: NAMESPACE, name: CLUSTER },
      { spec: { storages: STORAGES } },
      { fieldManager: "kubectl" },
    );
    const accept = { guestNames: ["*"], storages: [{ from: STORAGE, to: STORAGE }], copies: 2 };
    await this.admin.create(CLUSTER_PEERS, {
      metadata: { namespace: NAMESPACE, name: peer },
      spec: { trustRoots: [peer], accept },
    });
    for (const { disk } of this.nodes) {
      disk.write("/etc/corosync/corosync.conf", conf);
      disk.write("/etc/corosync/authkey", AUTHKEY);
      disk.write("/etc/enabled/corosync.service", "");
    }
  }

  record(guest: string): GuestMirror | undefined {
    return this.api.peek(GUEST_MIRRORS, { namespace: NAMESPACE, name: guest });
  }

  /** Powers on the given hosts or, by default, the whole site with its controllers. */
  powerOn(nodes?: readonly SimulatedNode[]): void {
    for (const node of nodes ?? this.nodes) {
      this.network.setHost(node.name, true);
      node.powerOn();
    }
    if (nodes === undefined) for (const pod of this.pods) pod.start();
    this.#corosync.settle();
  }

  powerOff(nodes?: readonly SimulatedNode[]): void {
    for (const node of nodes ?? this.nodes) node.powerOff();
    if (nodes === undefined) for (const pod of this.pods) pod.kill();
    this.#corosync.settle();
  }
}
