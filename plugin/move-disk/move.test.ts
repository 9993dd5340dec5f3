import assert from "node:assert/strict";
import { test } from "node:test";
import { collected } from "../testing/steps.ts";
import { moveDisks } from "./move.ts";

const storages = [
  { name: "tank", type: "ZFS" },
  { name: "fast", type: "Btrfs" },
  { name: "far", type: "ZFS", nodeNames: ["n2"] },
];
const ROOT = { guest: "web", volume: "root", to: "fast" };
const ALL = { from: "tank", to: "fast", wait: false };

/** Each volume is `name`, `name:storage` or `name:storage>target`. */
function guest(name, volumes = ["root"], spec = {}, status = {}) {
  const parsed = volumes.map((text) => text.split(/[:>]/));
  return {
    metadata: { name, generation: 1 },
    spec: { volumes: parsed.map(([name, on = "tank", to = on]) => ({ name, storageName: to })), ...spec },
    status: { nodeName: "n1", volumes: parsed.map(([name, on = "tank"]) => ({ name, storageName: on })), ...status },
  };
}

const said = (reason, message, observedGeneration = 2) => ({
  conditions: [{ type: "VolumesMoved", status: "False", reason, message, observedGeneration }],
});
const KEPT = "each old disk is kept; see kubectl quorate recovery-points -n lab";
const MOVED = { volumeMoves: [], volumes: [{ name: "root", storageName: "fast" }] };

/** After a guest's edit, each read of it adds the next of `reports` to its status. */
function world(guests, reports = [], mirrors = [], inventories = []) {
  const [{ lines, waiter }, patches, problems] = [collected(60_000), {}, []];
  const lists = {
    Cluster: [{ metadata: { name: "lab" }, spec: { storages } }],
    Guest: guests,
    GuestMirror: mirrors,
    DiskInventory: inventories,
  };
  const client = {
    list: async ({ kind }) => ({ items: lists[kind] ?? [] }),
    get: async ({ kind }, { name }) => {
      const found = kind === "Guest" ? guests.find(({ metadata }) => metadata.name === name) : undefined;
      if (patches[name] === undefined) return structuredClone(found);
      const { spec, ...status } = reports.shift() ?? {};
      Object.assign(found.status, status);
      return { ...found, metadata: { name, generation: 2 }, spec: spec ?? { ...found.spec, ...patches[name] } };
    },
    mergePatch: async (_, { name }, { spec }) => {
      patches[name] = spec;
    },
  };
  const move = (order) =>
    moveDisks({ client, namespace: "lab" }, { wait: true, ...order }, waiter, (text) => problems.push(text));
  const targets = () =>
    Object.entries(patches).map(([name, { volumes }]) => `${name} ${volumes.map((each) => each.storageName)}`);
  return { move, lines, patches, problems, targets };
}

test("a move is followed until the status names the new storage", async () => {
  const copying = { name: "root", targetStorageName: "fast", phase: "Copying", copiedBytes: 512, totalBytes: 1024 };
  const reports = [
    said("NoSpace", "of an earlier spec", 1),
    said("Waiting", "the move waits: a backup runs"),
    { ...said("Moving", "moving"), volumeMoves: [copying] },
    MOVED,
  ];
  const { move, lines } = world([guest("web")], reports);
  await move(ROOT);
  assert.deepEqual(lines, [
    'web: volume "root" moves to fast: Waiting',
    "web: the move waits: a backup runs",
    'web: volume "root" moves to fast: Copying: 50 % (512 B of 1.0 KiB)',
    'web: volume "root" is on fast',
    `web: ${KEPT}`,
  ]);
});

test("a failure ends the wait with its cause, and with the command that cancels the move", async () => {
  await assert.rejects(world([guest("web")], [said("NoSpace", "it is full; free space")]).move(ROOT), {
    reason: "NoSpace",
    message: /^web: it is full; free space\n.*move-disk web root --to tank -n lab$/,
  });
});

test("the failure of the previous target counts only if it lasts", async () => {
  const failed = () => [guest("web", ["root:tank>far"], {}, said("NoSpace", "full", 1))];
  await world(failed(), [said("NoSpace", "full"), MOVED]).move(ROOT);
  await assert.rejects(world(failed(), [said("NoSpace", "full")]).move(ROOT), { reason: "NoSpace" });
});

test("the wait ends when somebody reverts the edit", async () => {
  await assert.rejects(world([guest("web")], [{ spec: guest("web").spec }]).move(ROOT), /was cancelled/);
});

test("the present storage cancels a move, even of a mirrored guest", async () => {
  const { move, lines, targets } = world([guest("web", ["root:tank>fast"])], [], [{ metadata: { name: "web" } }]);
  await move({ ...ROOT, to: "tank" });
  assert.deepEqual(targets(), ["web tank"]);
  assert.equal(lines.at(-1), 'web: volume "root" stays on tank; its move is cancelled');
});

test("a revert during the switch is followed until the volume has moved back", async () => {
  const on = (storageName, moveCount) => ({ volumes: [{ name: "root", storageName, moveCount }] });
  const switching = { name: "root", sourceStorageName: "tank", targetStorageName: "fast", phase: "Switching" };
  const reports = [
    { ...said("Moving", "moving", 1), volumeMoves: [switching] },
    { conditions: [] },
    { ...on("fast", 1), volumeMoves: [] },
    on("tank", 2),
  ];
  const { move, lines } = world([guest("web", ["root:tank>fast"])], reports);
  await move({ ...ROOT, to: "tank" });
  assert.deepEqual(lines.slice(-2), [
    'web: volume "root" is on tank again; it was too late to cancel its move, so it has moved back',
    `web: ${KEPT}`,
  ]);
});

test("--from lists what remains on a storage that has no volume to move", async () => {
  const disks = [
    { vmid: 100, volume: "removed", storageName: "tank", role: "Copy" },
    { vmid: 100, volume: "root", storageName: "fast", role: "Own" },
  ];
  const inventory = { metadata: { name: "n2" }, spec: {}, status: { disks } };
  const { move, lines } = world([guest("web", ["root:fast"])], [], [], [inventory]);
  await move(ALL);
  assert.match(
    lines.join("\n"),
    /no volume to move from tank\ntank still holds .*\nGUEST .*\n.* removed +n2 +tank +Copy.*\nBefore/,
  );
});

test("--from takes what is on the storage or would arrive there, and leaves other moves alone", async () => {
  const { move, targets } = world([
    guest("a", ["root", "data:far"]),
    guest("b", ["root:far>tank"]),
    guest("c", ["root:tank>far"]),
    guest("d", ["root:tank>fast"]),
  ]);
  await move(ALL);
  assert.deepEqual(targets(), ["a fast,far", "b fast", "d fast"]);
});

test("after one guest has failed, the others still move", async () => {
  const { move, lines, problems } = world([guest("a"), guest("b")], [said("WaitingForStop", "stop it"), MOVED]);
  await assert.rejects(move({ ...ALL, wait: true }), /1 of 2 failed: a/);
  assert.match(problems[0], /a: stop it/);
  assert.deepEqual(lines, ['b: volume "root" is on fast', `b: ${KEPT}`]);
});

test("an override of the template gets the new storage too", async () => {
  const template = { name: "small", overrides: { volumes: [{ name: "root", storageName: "tank", size: "9Gi" }] } };
  const { move, patches } = world([guest("web", ["root"], { template })]);
  await move(ALL);
  assert.deepEqual(patches.web.template.overrides.volumes, [{ name: "root", storageName: "fast", size: "9Gi" }]);
});

for (const [order, message] of [
  [{ ...ROOT, guest: "wbe" }, /has no Guest "wbe"/],
  [{ ...ROOT, volume: "boot" }, /there is no volume "boot"; the guest has: root/],
  [{ ...ROOT, to: "fsat" }, /no storage "fsat"; it has: tank, fast, far/],
  [{ ...ALL, from: "tnak" }, /no storage "tnak"/],
  [{ ...ROOT, to: "far" }, /it is not on n1/],
  [{ ...ROOT, guest: "new" }, /before the guest has run with it/],
  [ALL, /nothing was changed, because 2 of 3 guests.*\nnew: .*\nmirrored: .*mirrored to another site/],
])
  test(`refused before any write: ${message.source}`, async () => {
    const guests = [guest("web"), guest("new", ["root"], {}, { volumes: [] }), guest("mirrored")];
    const { move, patches } = world(guests, [], [{ metadata: { name: "mirrored" } }]);
    await assert.rejects(move(order), message);
    assert.deepEqual(patches, {});
  });
