import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { load, loadAll } from "js-yaml";
import * as crds from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { ensureGoProgram } from "../lab/go-program.ts";
import { run } from "../lab/run.ts";
import { waitFor } from "../lab/wait.ts";
import { example, type } from "./testing/page.ts";
import { simulatedSite } from "./testing/simulated-site.ts";

const PAGE = "how-to/gitops.md";
const KUSTOMIZATION = example(PAGE, "healthCheckExprs").text;
const LUA = load(load(example(PAGE, "health.lua").text).data["resource.customizations"])["quorate.dev/*"]["health.lua"];
const [HEALTHY, WAITING, FAILED] = ["Current Healthy", "InProgress Progressing", "Failed Degraded"];
const OPERATIONS = ["Migration", "Backup", "Restore", "Promotion", "GuestSnapshot"];
const WAIT_MS = 120_000;

const examples = (pattern: string) =>
  globSync(join(import.meta.dirname, "../../examples", pattern)).flatMap((file) => loadAll(readFileSync(file, "utf8")));
const listOf = (items) => JSON.stringify({ apiVersion: "v1", kind: "List", items });
const typeOf = ({ kind }) => Object.values(crds).find((each) => each.kind === kind && each.plural);
const nameOf = ({ kind, metadata }) => `${kind}/${metadata.name}`;
const withSpec = (object, spec) => ({ ...object, spec: { ...object.spec, ...spec } });
/** One example of each kind that belongs in Git. */
const EXAMPLE = Object.fromEntries(
  examples("{*,!(two-hosts|fence-devices|synchronous)/*}.yaml")
    .filter(({ apiVersion, kind }) => apiVersion.startsWith("quorate.dev/") && !OPERATIONS.includes(kind))
    .map((object) => [object.kind, object]),
);

describe("a cluster that Flux applies", { skip: whyNoControlPlane() ?? false }, () => {
  let program: string;
  before(async () => {
    program = await ensureGoProgram("flux", console.log);
  });
  const site = simulatedSite();
  const git = examples("{cluster,nodes}.yaml");

  const shell = (text: string) => type({ ...example(PAGE, "create guest"), text }, site().reader);
  async function flux(objects, ...args: string[]): Promise<string[]> {
    const options = { input: listOf(objects), env: { KUBECONFIG: site().reader.kubeconfig }, timeoutMs: 120_000 };
    return (await run([program, ...args], options)).stdout.trim().split("\n");
  }
  const read = (objects) => Promise.all(objects.map((object) => site().client.get(typeOf(object), object.metadata)));
  const stored = async (kind: string) => (await read(git.filter((object) => object.kind === kind))).at(-1);
  async function assertHealth(objects, expected: string): Promise<true> {
    const [byFlux, byArgo] = [await flux(objects, "health", KUSTOMIZATION), await flux(objects, "lua", LUA)];
    for (const [index, object] of objects.entries()) {
      const health = `${byFlux[index]} ${byArgo[index]}`;
      assert.equal(health, expected, `${nameOf(object)} is ${health}: ${JSON.stringify(object.status)}`);
    }
    return true;
  }
  const untilHealthy = (objects) =>
    waitFor(async () => assertHealth(await read(objects), HEALTHY), WAIT_MS, "healthy objects", { intervalMs: 3_000 });

  it("has no healthy object before a controller has processed it, even without the page's checks", async () => {
    await flux(examples("00-namespace.yaml"), "apply");
    const objects = await Promise.all(
      Object.values(EXAMPLE).map((object) => site().client.create(typeOf(object), object, { dryRun: true })),
    );
    await assertHealth(objects, WAITING);
    assert.deepEqual(new Set(await flux(objects, "health", "{}")), new Set(["InProgress"]));
  });

  it("becomes healthy with the page's guest", async () => {
    await shell("kubectl label node n1 n2 n3 quorate.dev/cluster-namespace=lab");
    await flux([...git, EXAMPLE.GuestImage], "apply");
    const status = { machines: { architecture: "x86_64", emulator: "qemu-system-x86_64", bridges: ["br0"] } };
    for (const { metadata } of examples("nodes.yaml"))
      await site().client.mergePatch(
        crds.CLUSTER_NODES,
        metadata,
        { status },
        { fieldManager: "test", subresource: "status" },
      );
    await shell(example(PAGE, "create guest").text);
    git.push(...loadAll(readFileSync(join(site().reader.folder, "web1.yaml"), "utf8")));
    await flux(git, "apply");
    await untilHealthy(git);
  });

  it("reports a guest that has failed, or that is stopped although it should run", async () => {
    const [guest, resource] = [await stored("Guest"), await stored("HAResource")];
    const inState = (object, state: string, ...more) => {
      const conditions = [{ type: "Ready", status: "False", reason: state }, ...more];
      return { ...object, status: { ...object.status, state, conditions } };
    };
    const job = inState({ ...resource, kind: "ReplicationJob" }, "Idle", { type: "Failed", status: "True" });
    const inError = inState(resource, "Error", { type: "Error", status: "True" });
    await assertHealth([inState(guest, "Failed"), inError, job], FAILED);
    const always = withSpec(guest, { runStrategy: "Always" });
    const edited = { ...guest, metadata: { ...guest.metadata, generation: 99 } };
    await assertHealth([inState(always, "Stopped"), inState(resource, "Stopped"), edited], WAITING);
  });

  it("keeps what commands change, warns of each, and stays healthy", async () => {
    for (const command of ["stop web1", "maintenance n3 on", "rotate-key", "disarm freeze"])
      assert.match(await shell(`kubectl quorate ${command} -n lab`), /warning: Flux manages .* sets spec\./);
    for (const result of await flux(git, "apply")) assert.match(result, / unchanged$/);
    assert.equal((await stored("HAResource")).spec.state, "Stopped");
    assert.equal((await stored("ClusterNode")).spec.availability, "Maintenance");
    const { spec } = await stored("Cluster");
    assert.deepEqual([spec.ha.disarm, spec.crypto.keyGeneration], ["Freeze", 2]);
    await untilHealthy(git);
    assert.deepEqual(await flux([await stored("Guest")], "health", "{}"), ["InProgress"]);
    await shell("kubectl quorate arm -n lab");
  });

  it("reverts a patch by kubectl, unless it names another field manager", async () => {
    for (const [manager, state] of [
      ["kubectl-patch", "Started"],
      ["admin", "Disabled"],
    ]) {
      await shell(example(PAGE, "--field-manager", { admin: manager }).text);
      await flux(git, "apply");
      assert.equal((await stored("HAResource")).spec.state, state);
    }
  });

  it("is healthy with objects that are idle on purpose", async () => {
    // The page's guest has a ReplicationPolicy of its own.
    const outranked = withSpec(EXAMPLE.ReplicationPolicy, { guestSelector: {}, priority: -1 });
    const idle = [
      withSpec(EXAMPLE.HARule, { enabled: false }),
      outranked,
      ...[EXAMPLE.ReplicationJob, EXAMPLE.SnapshotPolicy].map((object) => withSpec(object, { suspend: true })),
      withSpec(EXAMPLE.FailoverTest, {
        schedule: new Date(Date.now() + 3 * 86_400_000).toUTCString().slice(0, 3).toLowerCase(),
      }),
    ];
    git.push(...idle);
    await flux(idle, "apply");
    await untilHealthy(idle);
  });

  it("is not healthy with a policy whose selector is mistyped", async () => {
    const mistyped = withSpec(EXAMPLE.HAPolicy, { guestSelector: { matchLabels: { no: "guest" } } });
    git.push(mistyped);
    await flux([mistyped], "apply");
    const isNoticed = async () => crds.findCondition(await stored("HAPolicy"), "Ready")?.reason === "NothingSelected";
    await waitFor(isNoticed, WAIT_MS, "the policy's condition");
    await assertHealth([await stored("HAPolicy")], WAITING);
  });

  it("replaces the default status of the other kinds too", async () => {
    const others = Object.values(EXAMPLE).filter(({ kind }) => !git.some((object) => object.kind === kind));
    await flux(others, "apply");
    const areProcessed = async () => {
      for (const object of await read(others))
        assert.equal(object.status.observedGeneration, object.metadata.generation, nameOf(object));
      return true;
    };
    await waitFor(areProcessed, WAIT_MS, "their statuses");
  });

  it("prunes neither the Cluster nor an object with the page's annotation", async () => {
    await shell(`kubectl apply -f ${join(import.meta.dirname, "../../crds/admission/cluster-deletion.yaml")}`);
    await waitFor(() => shell("! kubectl delete cluster lab -n lab --dry-run=server"), WAIT_MS, "the policy");
    await assert.rejects(flux([EXAMPLE.Cluster], "prune"), /is in use/);
    const { annotations } = load(example(PAGE, "Prune=false").text).metadata;
    const node = { ...EXAMPLE.ClusterNode, metadata: { ...EXAMPLE.ClusterNode.metadata, annotations } };
    await flux([node], "apply");
    const results = await flux([node, EXAMPLE.HARule], "prune");
    assert.deepEqual(results.sort(), ["ClusterNode/lab/n3 skipped", "HARule/lab/databases-apart deleted"]);
  });
});
