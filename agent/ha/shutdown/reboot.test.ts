import assert from "node:assert/strict";
import { test } from "node:test";
import { REBOOT_ANNOTATION } from "../../../crds/index.ts";
import { Reboots } from "./reboot.ts";

const NOW = "2026-01-01T12:00:00.000000Z";

function clusterNode(name: string, request?: string, availability = "Maintenance") {
  return {
    metadata: { name, annotations: request === undefined ? {} : { [REBOOT_ANNOTATION]: request } },
    spec: { availability, votes: 1 },
    status: { agent: { bootId: `boot-${name}` }, conditions: [{ type: "Member", status: "True" }] },
  };
}

/** @returns the commands and warnings of three polls */
async function outcome({
  self = clusterNode("n1", `boot-n1/${NOW}`),
  other = clusterNode("n2"),
  votes = 3,
  here = [] as string[],
}) {
  const done: string[] = [];
  const context = {
    host: { run: async (command: string, args: string[]) => done.push([command, ...args].join(" ")) },
    clock: { wallMs: () => Date.parse(NOW) + 3_000 },
    caches: { self: () => self, nodes: () => [self, other], readable: true },
    events: { event: ({ type, note }: { type: string; note: string }) => type === "Warning" && done.push(note) },
  };
  const collaborators = {
    corosync: { quorate: () => true, quorum: { state: "Running", votes: { total: votes, needed: 2 } } },
    guests: { here: () => here },
  };
  const reboots = new Reboots(context as never, collaborators as never, "boot-n1");
  for (let pass = 0; pass < 3; pass += 1) await reboots.reconcile();
  return done.join("\n");
}

test("a request reboots the host once", async () => {
  assert.equal(await outcome({}), "systemctl reboot");
});

test("a request that was restored or applied again does nothing", async () => {
  for (const request of [`boot-before/${NOW}`, "boot-n1", "boot-n1/soon", "pending", ""])
    assert.equal(await outcome({ self: clusterNode("n1", request) }), "");
  const old = clusterNode("n1", "boot-n1/2026-01-01T11:58:00Z");
  assert.equal(await outcome({ self: old }), "the host does not reboot: the request has expired");
});

test("a host does not reboot with guests, outside of maintenance, or at the cost of quorum", async () => {
  assert.match(await outcome({ here: ["web1"] }), /^[^\n]*guests run on it: web1$/);
  assert.match(await outcome({ self: clusterNode("n1", `boot-n1/${NOW}`, "Active") }), /^[^\n]*not in maintenance$/);
  assert.match(await outcome({ votes: 2 }), /^[^\n]*has 1 of the 2 votes that quorum needs$/);
  assert.match(await outcome({ other: clusterNode("n2", `boot-n2/${NOW}`) }), /^[^\n]*n2 is asked to reboot$/);
  assert.equal(await outcome({ other: clusterNode("n2", "boot-n2/2026-01-01T11:00:00Z") }), "systemctl reboot");
});
