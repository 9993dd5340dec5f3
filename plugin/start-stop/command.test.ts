import assert from "node:assert/strict";
import { test } from "node:test";
import { GUEST_MIRRORS, GUESTS, HA_RESOURCES, MIRROR_ANNOTATION } from "../../crds/index.ts";
import { ask, selectedGuests } from "./command.ts";

test("a start is refused while the primary hands the guest over", async (t) => {
  const mergePatch = t.mock.fn();
  const startIn = (phase) => {
    const objects = new Map([
      [GUESTS, { metadata: { name: "web", annotations: { [MIRROR_ANNOTATION]: "id" } }, spec: {} }],
      [HA_RESOURCES, { spec: { state: "Stopped" } }],
      [GUEST_MIRRORS, { spec: { peerName: "west" }, status: { role: "Primary", phase } }],
    ]);
    return ask({ get: async (type) => objects.get(type), mergePatch }, "lab", "web", "Start");
  };
  for (const phase of ["Stopping", "Sending"]) await assert.rejects(startIn(phase), /is being handed over to west/);
  assert.equal(mergePatch.mock.callCount(), 0);
  assert.match(await startIn("Active"), /start requested/);
});

test("a stop in progress can be forced for the current run", async () => {
  const startTime = "2026-01-01T00:00:00Z";
  const guest = { metadata: { name: "web" }, spec: { runStrategy: "Halted" }, status: { startTime } };
  const client = {
    get: async (type) => (type === GUESTS ? guest : undefined),
    mergePatch: async (_type, _key, { metadata }) => Object.assign(guest.metadata, metadata),
  };
  assert.match(await ask(client, "lab", "web", "Stop", { force: true }), /forced stop requested/);
  assert.deepEqual(guest.metadata.annotations, { "quorate.dev/force-stop": startTime });
});

test("-l selects by the Guests' labels, and names the guests that it skips", async () => {
  const guest = (name, state, spec = {}) => ({ metadata: { name }, spec, status: { state } });
  const labelled = [guest("ha", "Stopped"), guest("booted", "Running"), guest("template", "Stopped")];
  const list = async (type, { labelSelector }) => {
    if (type === GUESTS) return { items: labelSelector === "tier=app" ? labelled : [] };
    return { items: labelSelector === undefined ? [{ metadata: { name: "ha" } }, { metadata: { name: "db" } }] : [] };
  };
  const skipped: string[] = [];
  const select = (selector) => selectedGuests({ list }, "lab", { selector }, (note) => skipped.push(note));
  assert.deepEqual(await select("tier=app"), ["booted", "ha"]);
  assert.match(skipped.join(), /^template: skipped/);
  await assert.rejects(select("tier=typo"), /no Guest with the labels "tier=typo"/);
});
