/** Generators of fault sequences for two sites. `$primary` and `$standby` are the sites' roles as a sequence begins. */
import { STANDBY_ROLES } from "../roles.ts";
import { WITHOUT_AGENT_MS } from "../sites/progress.ts";
import {
  between,
  down,
  type Fault,
  followed,
  lasting,
  type Motif,
  on,
  once,
  oneOf,
  power,
  type Step,
  shifted,
  want,
  within,
} from "./motif.ts";

const sitePower: Fault = (site, isOn) => ({ op: "site.power", site, on: isOn });
const siteApi: Fault = (site, up) => ({ op: "api.reach", site, up, alone: true });
const link = (up: boolean) => ({ op: "sites.link", up });
const promote = once("promote", ({ random }) => ({ site: "$standby", all: random.chance(0.7) }));

/** The primary site loses power or its API server, and returns after an unplanned promotion of the standby. */
function disaster(restoresEtcd: boolean): Motif {
  return ({ random, nodes }) => {
    const seconds = random.between(35, 70);
    const fault = random.chance(restoresEtcd ? 0.95 : 0.85) ? sitePower : siteApi;
    const lost = random.chance(restoresEtcd ? 0.8 : 0.2) ? ["$host"] : random.some(nodes, 0.15);
    const stayOff = lost.map((node) => power(node, false));
    const cut: Step[] = [
      [0, link(false)],
      [seconds + random.pick([random.between(-10, 40), 60, 90]), link(true)],
    ];
    return [
      [0, fault("$primary", false)],
      [random.between(1, 15), { op: "promote", site: "$standby", all: random.chance(0.7), unplanned: true }],
      [seconds, ...(restoresEtcd ? [{ op: "store.restore" }] : []), fault("$primary", true), ...stayOff],
      ...(random.chance(restoresEtcd ? 0.9 : 0.6) ? cut : []),
    ];
  };
}

/** Takes or restores a snapshot or backup at the former primary site. Stops the guest before restoring. */
const atFormerPrimary: Motif = ({ random }) => {
  const op = random.pick(["backup.restore", "snapshot.restore", "backup.take", "snapshot.take"]);
  const ops = op.endsWith("restore") ? [want("stopped"), { op }] : [{ op }];
  return ops.map((each, i) => [4 + i, { ...each, site: "$primary" }]);
};

const slowReceiver: Motif = () => [
  [0, { op: "transfer.link", node: "$receiver", seconds: 80 }],
  [80, { op: "transfer.link", node: "$receiver" }],
];

/** The primary site is lost while slow transfers carry a change of the guest's volumes, one volume after the other. */
const changeInTransit: Motif = (scene) => {
  const { random } = scene;
  const node = random.pick(["$receiver", "$receiver", ...STANDBY_ROLES.slice(1, 2)]);
  const lostAt = random.between(10, 50);
  const changes = Array.from({ length: random.int(1, 3) }, (): Step => {
    return [random.between(1, lostAt), random.chance(0.6) ? { op: "volume.add" } : { op: "volume.remove", index: 1 }];
  });
  return [
    [0, { op: "transfer.link", node, seconds: random.between(3, 12) }],
    ...changes,
    ...random.some<Step>([[lostAt, power("$receiver", false)]], node === "$receiver" ? 0 : 0.8),
    ...shifted(disaster(false)(scene), lostAt),
    [lostAt + 1, { op: "transfer.link", node }],
  ];
};

export const PROMOTIONS = [
  promote,
  within(slowReceiver, promote),
  within(
    promote,
    once("promotion.delete", () => ({ site: "$standby" })),
  ),
  followed(promote, atFormerPrimary),
  disaster(false),
  changeInTransit,
];

export const SITE_RESTORES = [disaster(true)];

/** All hosts lose power. The guest's host returns without its agent. */
const agentStaysAway: Motif = ({ random }) => [
  [0, sitePower("$primary", false)],
  [random.between(5, 40), sitePower("$primary", true), { op: "agent.kill", node: "$host" }],
  [WITHOUT_AGENT_MS / 1000 + 70, { op: "agent.ensure", node: "$host", early: true }],
];

export const SITE_FAULTS = [
  lasting((_, up) => link(up)),
  on("$primary", lasting(sitePower), lasting(siteApi), agentStaysAway),
  on("$standby", lasting(sitePower), lasting(siteApi)),
  on("$receiver", lasting(down("transfer.link")), lasting(between("pool.fill", "pool.mend"))),
  oneOf(...[0.1, 1, 5, 20].map((seconds) => once("mirror.reapply", () => ({ seconds })))),
];
