import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { loadAll } from "js-yaml";
import { crdManifests, schemaOf } from "./manifests.ts";
import { isWithin, undeclaredFields } from "./undeclared-fields.ts";
import { MANAGERS, WRITERS } from "./writers.ts";

const root = join(import.meta.dirname, "..");
const kinds = crdManifests().map(({ spec }) => spec.names);
const isAgents = ({ manager }: { manager: string }) => manager.startsWith("quorate-agent");

describe("who writes what", () => {
  it("each field has one owner, and other writers of it are declared", () => {
    const twice = WRITERS.flatMap((one, index) =>
      WRITERS.slice(index + 1)
        .filter((other) => other.kind === one.kind)
        .flatMap((other) =>
          one.owns.flatMap((field) =>
            other.owns
              .filter((its) => field !== "status" && its !== "status" && (isWithin(field, its) || isWithin(its, field)))
              .map(() => `${one.kind} ${field}: ${one.manager}, ${other.manager}`),
          ),
        ),
    );
    assert.deepEqual(twice, []);
    for (const { plural, kind } of kinds)
      assert.ok(WRITERS.filter((one) => one.kind === kind && one.owns.includes("status")).length <= 1, plural);
  });

  it("names only existing fields", () => {
    const schemas = new Map(crdManifests().map((manifest) => [manifest.spec.names.kind, schemaOf(manifest)]));
    for (const { kind, owns, sets = [] } of WRITERS)
      for (const field of [...owns, ...sets].filter((one) => !one.startsWith("metadata."))) {
        let schema = schemas.get(kind);
        for (const name of field.replace(/\[.*\]$/, "").split(".")) schema = schema?.properties?.[name];
        assert.ok(schema, `${kind} ${field}`);
      }
  });

  it("an undeclared write is detected for any writer", () => {
    const fields = (manager: string, written: object, isApplied = true, kind = "Guest") =>
      undeclaredFields(kind, manager, written, isApplied);
    const identity = { metadata: { name: "web", namespace: "lab", uid: "u", resourceVersion: "1" } };
    assert.deepEqual(fields(MANAGERS.ha, { ...identity, status: { nodeName: "n1" } }, false), []);
    assert.deepEqual(
      fields(MANAGERS.ha, { ...identity, status: { nodeName: "n1" } }),
      ["status.nodeName"],
      "it would own it",
    );
    assert.deepEqual(fields(MANAGERS.ha, { ...identity, status: { vmid: 100 } }, false), ["status.vmid"]);
    assert.deepEqual(fields(MANAGERS.guests, { status: { nodeName: "n1", vmid: 100 } }), []);
    assert.deepEqual(fields("quorate-agent-n1", { status: { nodeName: "n1" } }), ["status.nodeName"]);
    assert.deepEqual(fields("quorate-agent-n1", { status: { state: "Running", adoptedFrom: [] } }), [
      "status.adoptedFrom",
    ]);
    const conditions = [{ type: "Ready" }, { type: "VmidUnique" }];
    assert.deepEqual(fields("quorate-agent-n1", { status: { conditions } }), ["status.conditions[VmidUnique]"]);
    assert.deepEqual(fields(MANAGERS.haGuests, { status: { conditions } }), ["status.conditions[Ready]"]);
    assert.deepEqual(fields("somebody", { status: { state: "Running" } }), ["status.state"]);
  });
});

interface Role {
  readonly kind?: string;
  readonly metadata?: { readonly name: string };
  readonly rules?: readonly { apiGroups: string[]; resources: string[]; verbs: string[] }[];
}

/** What the role may write of the API of Quorate, as `resource verb`. */
function granted(part: "controllers" | "agent"): string[] {
  const templates = [part, "relay"].map((folder) => join(root, `charts/quorate/templates/${folder}/rbac.yaml`));
  // Nothing that the chart fills in is about these kinds.
  const filled = (path: string) =>
    readFileSync(path, "utf8")
      .replace(/^\s*\{\{.*\}\}$/gm, "")
      .replace(/\{\{.*?\}\}/g, "filled-in");
  const names = [`quorate-${part}`, `quorate-${part}-sessions`];
  return (templates.flatMap((path) => loadAll(filled(path))) as (Role | null)[])
    .flatMap((role) =>
      role?.kind === "ClusterRole" && names.includes(role.metadata?.name ?? "") ? (role.rules ?? []) : [],
    )
    .filter(({ apiGroups }) => apiGroups.includes("quorate.dev"))
    .flatMap(({ resources, verbs }) => resources.flatMap((resource) => verbs.map((verb) => `${resource} ${verb}`)))
    .filter((right) => !/ (get|list|watch)$/.test(right))
    .sort();
}

function needed(isOf: (writer: { manager: string }) => boolean): string[] {
  const rights = WRITERS.filter(isOf).flatMap(({ kind, owns, sets = [], creates, deletes }) => {
    const plural = kinds.find((names) => names.kind === kind)?.plural;
    const fields = [...owns, ...sets];
    return [
      ...(fields.some((field) => isWithin(field, "status")) ? [`${plural}/status patch`] : []),
      ...(fields.some((field) => !isWithin(field, "status")) ? [`${plural} patch`] : []),
      ...(creates ? [`${plural} create`] : []),
      ...(deletes ? [`${plural} delete`] : []),
    ];
  });
  return [...new Set(rights)].sort();
}

describe("the chart and the policies agree with the table", () => {
  it("the controllers may write what they write, and nothing more", () => {
    assert.deepEqual(
      granted("controllers"),
      needed((writer) => !isAgents(writer)),
    );
  });

  it("so may the agents", () => assert.deepEqual(granted("agent"), needed(isAgents)));

  it("agents are refused the fields of the status that are the controllers'", () => {
    const policy = readFileSync(join(import.meta.dirname, "admission/agents-own-node.yaml"), "utf8");
    for (const { kind, plural } of kinds) {
      const listed = new RegExp(`'${plural}': \\[([^\\]]*)\\]`).exec(policy)?.[1];
      if (listed === undefined) continue;
      const refused = listed.split(",").map((name) => name.replace(/['\s]/g, ""));
      const owned = WRITERS.filter((writer) => writer.kind === kind && !isAgents(writer)).flatMap(({ owns }) => owns);
      for (const field of refused)
        assert.ok(
          owned.some((own) => own === "status" || isWithin(own, `status.${field}`)),
          `${kind} status.${field} is refused to agents, and no controller owns it`,
        );
      const open = owned
        .flatMap((own) => /^status\.([a-zA-Z]+)/.exec(own)?.[1] ?? [])
        .filter((field) => field !== "conditions" && !refused.includes(field));
      assert.deepEqual([...new Set(open)], [], `${kind}: agents are not refused what is the controllers'`);
    }
  });

  it("agents are refused the ClusterNode conditions that the controllers own", () => {
    const policy = readFileSync(join(import.meta.dirname, "admission/agents-own-node.yaml"), "utf8");
    const [, listed = ""] = /name: ownConditions\s+expression: "\[(.*)\]"/.exec(policy) ?? [];
    const own = listed.split(",").map((name) => name.replace(/['\s]/g, ""));
    const ofControllers = WRITERS.filter((writer) => writer.kind === "ClusterNode" && !isAgents(writer)).flatMap(
      ({ owns }) => owns,
    );
    assert.ok(own.length > 1);
    assert.deepEqual(
      own.filter((type) => ofControllers.includes(`status.conditions[${type}]`)),
      [],
    );
  });
});
