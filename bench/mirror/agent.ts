/** The link and the data path of an agent's mirrors, as a process at one site. Its objects are fixed, and nothing is recorded. */
import { podHost } from "../../agent/host/index.ts";
import { Links, type MirrorParts, Receiver, targetAt } from "../../agent/mirrors/testing/index.ts";
import { replicate, type TlsIdentity } from "../../agent/replication/index.ts";
import { openStorage } from "../../agent/storage/testing/open-storage.ts";
import type { ClusterPeer, GuestMirror } from "../../crds/index.ts";
import { waitFor } from "../../lab/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { processLog } from "../../lib/log.ts";
import { answerParent } from "../child.ts";

interface Pairing {
  readonly identity: TlsIdentity;
  readonly trustRoot: string;
  readonly own: readonly string[];
  readonly addresses: readonly string[];
}

const [pid, vmid] = process.argv.slice(2).map(Number) as [number, number];
const [host, log, node] = [podHost(pid), processLog("bench"), "n1"];
const driver = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
const peer = { spec: { accept: { guestNames: ["*"], storages: [{ from: "tank", to: "tank" }] } } } as ClusterPeer;
const mirror = {
  metadata: { name: "web" },
  spec: { peerName: "other", id: "web" },
  status: {
    ...{ role: "Standby", phase: "Following", epoch: 1, vmid, nodeNames: [node] },
    volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
    peer: { role: "Primary", epoch: 1 },
  },
} as GuestMirror;
const parts = {
  ...{ node, host, clock, log, peer: () => peer, mirrors: () => [mirror], isInTouch: () => true, guestOf: () => {} },
  storages: { of: () => driver },
  replication: { surroundings: () => ({ nodes: [node], mayHave: [] }) },
};
const receiver = new Receiver(parts as unknown as MirrorParts, () => {});
const links = new Links({
  ...{ clock, log, answer: async () => ({}), onChange: () => {} },
  receive: (secured) => receiver.serve(secured),
});

answerParent({
  pair: async ({ identity, trustRoot, own, addresses }: Pairing) => {
    await links.keep(identity, [{ name: "other", trustRoots: [trustRoot], addresses }], own);
    await waitFor(() => links.of("other").length > 0, 60_000, "the link");
  },
  send: async () => {
    const volumes = [{ storage: "tank", vmid, volume: "root", guest: "web" }];
    const target = targetAt(links, mirror, node, clock);
    const result = await replicate(
      { job: `${vmid}-mirror`, mirror: { epoch: 1 }, source: node, target: "other", volumes },
      { host, storage: () => driver, target, quiesce: async () => async () => {}, record: async () => {} },
    );
    if (result.outcome === "Failed") throw new Error(result.log.join("\n"));
  },
});
