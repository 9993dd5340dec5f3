// biome-ignore-all lint/suspicious/noExplicitAny: the tests edit objects freely
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCondition, REBOOT_ANNOTATION } from "../../crds/index.ts";
import { ForbiddenError, UnreachableError } from "../../lib/kube/index.ts";
import { labView } from "../testing/lab.ts";
import { collected } from "../testing/steps.ts";
import { rebootHosts } from "./reboot.ts";

/** Three hosts that react at once. web1 runs on n1, with a copy on n2. @param faults what goes wrong */
function played(
  faults: { staysDown?: string; losesEtcd?: string; takesApiDown?: string; mayNotReboot?: boolean } = {},
) {
  const view: any = structuredClone(labView(0));
  view.guests = view.guests.filter(({ metadata }: any) => metadata.name === "web1");
  const { lines, waiter } = collected(60_000);
  const { clock } = waiter;
  const done: string[] = [];
  let apiBackAt = 0;
  const lists: Record<string, any[]> = {
    Cluster: [view.cluster],
    ClusterNode: view.nodes,
    Guest: view.guests,
    HAResource: view.resources,
    HAGroup: view.groups,
    ReplicationJob: view.jobs,
    Lease: view.leases,
  };
  const find = (kind: string, name: string) => lists[kind]?.find(({ metadata }) => metadata.name === name);
  const changeNode = (node: any, { spec, metadata }: any) => {
    const { name } = node.metadata;
    const request = metadata?.annotations[REBOOT_ANNOTATION];
    if (request && faults.mayNotReboot) throw new ForbiddenError("Unauthorized", 403, "no");
    if (metadata) node.metadata.annotations = request ? metadata.annotations : {};
    if (request?.startsWith(`${node.status.agent.bootId}/`)) {
      done.push(`${name} reboots`);
      if (faults.takesApiDown === name) apiBackAt = clock.elapsedMs() + 30_000;
      if (faults.losesEtcd === name) view.cluster.status.controlPlaneNodes[0].ready = false;
      if (faults.staysDown === name) (findCondition(node, "AgentReady") as any).status = "False";
      else node.status.agent.bootId += "+";
    }
    if (spec === undefined) return;
    done.push(`${name} ${spec.availability}`);
    node.spec.availability = spec.availability;
    node.status.state = spec.availability === "Active" ? "Online" : "Maintenance";
    if (name !== "n1") return;
    for (const { status } of [view.guests[0], view.resources[0]])
      status.nodeName = spec.availability === "Active" ? "n1" : "n3";
  };
  const client = {
    get: async ({ kind }: any, { name }: any) => find(kind, name),
    list: async ({ kind }: any) => {
      if (clock.elapsedMs() < apiBackAt) throw new UnreachableError("WatchBroken", 0, "no answer");
      return { items: structuredClone(lists[kind] ?? []) };
    },
    mergePatch: async ({ kind }: any, { name }: any, change: any) => {
      const object = find(kind, name);
      if (kind === "ClusterNode") return changeNode(object, change);
      done.push(`${name} runs`);
      object.spec.runNow = object.status.observedRunNow = change.spec.runNow;
      return object;
    },
  };
  const rebooting = { ...waiter, client, namespace: "lab" };
  return { view, done, lines, reboot: (...names: string[]) => rebootHosts(names, rebooting as never) };
}

test("each host has current copies and is out of maintenance before the next begins, also if the API server was on it", async () => {
  const { view, done, reboot } = played({ takesApiDown: "n1" });
  view.nodes[2].spec.availability = view.nodes[2].status.state = "Maintenance";
  await reboot("n1", "n2", "n3");
  assert.deepEqual(done, [
    ...["n1 Maintenance", "n1 reboots", "n1 Active"],
    ...["n2 Maintenance", "n2 reboots", "web1.n2 runs", "n2 Active"],
    "n3 reboots",
  ]);
  assert.deepEqual(
    view.nodes.map(({ metadata }: any) => metadata.annotations),
    [{}, {}, {}],
  );
});

test("it stops at the first host that does not come back, and withdraws the request", async () => {
  const { view, done, lines, reboot } = played({ staysDown: "n1" });
  await assert.rejects(reboot("n1", "n2"), {
    reason: "RebootFailed",
    message: /n1: timed out after 60s waiting for it to come back/,
  });
  assert.deepEqual(done, ["n1 Maintenance", "n1 reboots"]);
  assert.deepEqual(
    lines.slice(-2).map((line) => line.split(";")[0]),
    ["n1: stays in maintenance", "not rebooted: n2"],
  );
  assert.deepEqual(view.nodes[0].metadata.annotations, {});
});

test("no host goes down until etcd is healthy again", async () => {
  const { view, done, reboot } = played({ losesEtcd: "n1" });
  view.cluster.status.controlPlaneNodes = ["n1", "n2", "n3"].map((name) => ({ name, ready: true }));
  await assert.rejects(reboot("n1", "n2"), { message: /n1: timed out .* to come back/ });
  await assert.rejects(reboot("n2"), { message: /n2: timed out .* the cluster/ });
  assert.deepEqual(done, ["n1 Maintenance", "n1 reboots"]);
});

test("changes nothing if quorum, a guest, a name or the user's role prevents the reboot", async () => {
  const cases: [(view: any) => void, string, RegExp][] = [
    [(view) => Object.assign(view.cluster.status.quorum, { totalVotes: 2 }), "n1", /1 of the 2 votes/],
    [
      (view) => Object.assign(view.groups[0].spec, { enforcement: "Required", nodes: [{ name: "n1", priority: 1 }] }),
      "n1",
      /web1 has no other node/,
    ],
    [() => {}, "n9", /has no ClusterNode "n9"/],
    [() => {}, "n1", /^no$/],
  ];
  for (const [change, name, message] of cases) {
    const { view, done, reboot } = played({ mayNotReboot: true });
    change(view);
    await assert.rejects(reboot("n2", name), { message });
    assert.deepEqual(done, []);
  }
});
