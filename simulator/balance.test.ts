/**
 * The dynamic scheduler in a closed loop: the agents' own measurement feeds the CRM's step, whose moves change what is
 * measured.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeLoad } from "../agent/guests/drivers/node-load.ts";
import { crmStep, DEFAULT_CRM_PARAMETERS, initialCrmState } from "../controllers/ha/step/crm-step.ts";
import type { CrmState, GuestRecord, GuestView } from "../controllers/ha/step/index.ts";
import { guest, node, view } from "../controllers/ha/step/testing/views.ts";

const HOSTS = ["n1", "n2", "n3"];
const TICK_MS = 10_000;
const GIB = 2 ** 30;

interface Played {
  on: string;
  /** Cores in use at a minute. */
  cores: (minute: number) => number;
  view?: Partial<GuestView>;
  spentMs?: number;
}

/** Guests arrive in the tick after their move was ordered. @returns the moves, and where the guests end */
async function play(guests: Record<string, Played>, minutes: number) {
  let now = 0;
  const here = (host: string) => Object.entries(guests).filter(([, { on }]) => on === host);
  const hosts = HOSTS.map((name) => {
    const used = { ms: 0 };
    const meminfo = () => `MemTotal: ${64 * 2 ** 20} kB\nMemAvailable: ${(63 - here(name).length) * 2 ** 20} kB\n`;
    const readFile = async (path: string) => (path === "/proc/stat" ? `cpu ${used.ms / 10} 0 0 0 0 0 0` : meminfo());
    const loads = async () =>
      new Map(here(name).map(([id, { spentMs = 0 }]) => [id, { cpuMilliseconds: spentMs, memoryBytes: GIB }]));
    const clock = { elapsedMs: () => now, wallMs: () => now };
    return {
      name,
      used,
      load: new NodeLoad({ namespace: "lab", host: { readFile }, clock } as never, { drivers: { loads } } as never),
    };
  });
  const started = (on: string): GuestRecord => {
    return {
      state: "Started",
      node: on,
      since: 0,
      command: { uid: "0.1", action: "Start" },
      triedNodes: [],
      relocations: 0,
      guarded: true,
    };
  };
  const records = Object.fromEntries(Object.entries(guests).map(([id, { on }]) => [id, started(on)]));
  let state: CrmState = initialCrmState(records, { n1: "Online", n2: "Online", n3: "Online" }, 0);
  const moves: { id: string; minute: number; state: string }[] = [];
  for (now = TICK_MS; now <= minutes * 60_000; now += TICK_MS) {
    for (const { name, used, load } of hosts) {
      used.ms += 0.1 * TICK_MS;
      for (const [, played] of here(name)) {
        played.spentMs = (played.spentMs ?? 0) + played.cores(now / 60_000) * TICK_MS;
        used.ms += played.cores(now / 60_000) * TICK_MS;
      }
      await load.measure([]);
    }
    const measured = ({ cpuMillicores = 0, memoryBytes = 0 } = {}) => ({
      cpu: cpuMillicores / 1000,
      memory: memoryBytes,
    });
    const views = Object.entries(guests).map(([id, played]) => {
      const { node: owner, target, command, state: doing } = state.guests[id] as GuestRecord;
      if (target !== undefined) moves.push({ id, minute: now / 60_000, state: doing });
      played.on = target ?? owner;
      const shown = hosts.flatMap(({ load }) => load.usage?.guests ?? []).find(({ name }) => name === id);
      const result = { uid: command.uid, outcome: "Ok", nodeName: owner } as const;
      return [id, guest(owner, { result, ...(shown && { measured: measured(shown) }), ...played.view })];
    });
    const nodes = Object.fromEntries(hosts.map(({ name, load }) => [name, node({ measured: measured(load.usage) })]));
    const autoRebalance = { method: "bruteforce", threshold: 0.3, holdRounds: 3, margin: 0.1 } as const;
    const policy = { scheduler: "dynamic", rebalanceOnStart: false, autoRebalance } as const;
    ({ state } = crmStep(
      state,
      view({ nodes, guests: Object.fromEntries(views), policy }),
      now,
      DEFAULT_CRM_PARAMETERS,
    ));
  }
  return { moves, counts: HOSTS.map((host) => here(host).length) };
}

const many = (count: number, of: (index: number) => Played) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`g${index}`, of(index)]));

test("busy guests of one host are spread live, with no move too many", async () => {
  for (const count of [3, 6]) {
    const { moves, counts } = await play(
      many(count, () => ({ on: "n1", cores: () => 1 })),
      45,
    );
    assert.deepEqual(counts, [count / 3, count / 3, count / 3]);
    assert.deepEqual(
      moves.map(({ state }) => state),
      Array((count * 2) / 3).fill("Migrate"),
    );
  }
});

test("a guest that fills a host alone stays, since it would fill any other", async () => {
  const { moves } = await play({ g0: { on: "n1", cores: () => 8 } }, 10);
  assert.deepEqual(moves, []);
});

test("guests do not follow loads that swing every few minutes", async () => {
  const swinging = (index: number) => (minute: number) => (Math.floor(minute / 4) % 3 === index % 3 ? 3 : 0.1);
  const { moves } = await play(
    many(6, (index) => ({ on: HOSTS[index % 3] ?? "", cores: swinging(index) })),
    30,
  );
  assert.ok(moves.length > 0);
  assert.equal(new Set(moves.map(({ id }) => id)).size, moves.length, JSON.stringify(moves));
});

test("a guest that would be restarted stays while a live move helps", async () => {
  const service = { on: "n1", cores: () => 1.2, view: { canMoveLive: false } };
  const { moves } = await play({ a: service, b: { on: "n1", cores: () => 1 }, c: { on: "n2", cores: () => 1 } }, 10);
  assert.deepEqual(
    moves.map(({ id, state }) => [id, state]),
    [["b", "Migrate"]],
  );
});
