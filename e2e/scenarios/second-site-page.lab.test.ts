/** The commands of second-site.md, each at the site for which the page gives it. Each step builds on the previous one. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import { findCondition } from "../../crds/index.ts";
import { example, type } from "../docs/testing/page.ts";
import { sitesDown, sitesUp, whyNoLab } from "../lab/index.ts";
import { PATIENCE_MS } from "./live-guest.ts";
import { createGuest, GUEST, installSites } from "./two-sites.ts";
import { until } from "./web1.ts";

const NAMES = ["page-east", "page-west"] as const;

/** A kubeconfig with a context for each site. */
function contextsOf(places, current) {
  const renamed = (key) =>
    places.map(({ name, site }) => ({ ...load(readFileSync(site.lab.kubeconfig, "utf8"))[key][0], name }));
  return {
    apiVersion: "v1",
    kind: "Config",
    clusters: renamed("clusters"),
    users: renamed("users"),
    contexts: places.map(({ name }) => ({ name, context: { cluster: name, user: name } })),
    "current-context": current.name,
  };
}

describe("a reader of the page on a second site", { skip: whyNoLab() ?? false }, () => {
  let folder, east, west;

  const typeAt = (place, key, values = {}) => {
    const kubeconfig = join(folder, "kubeconfig");
    writeFileSync(kubeconfig, JSON.stringify(contextsOf([east, west], place)));
    return type(example("how-to/second-site.md", key, values), { kubeconfig, path: place.site.lab.path, folder });
  };
  const untilWriting = async (place) => (await place.write()).client[Symbol.dispose]();

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "quorate-sites-"));
    [east, west] = await installSites(await sitesUp(NAMES, { hosts: 1 }), console.log);
    await createGuest(east);
    await east.installed.kubectl(["label", "guest", GUEST, "tier=web"]);
  });
  after(async () => {
    await sitesDown(NAMES);
    rmSync(folder, { recursive: true });
  });

  it("pairs the sites, and moves a guest to the second", async () => {
    await typeAt(east, "--peer-context", {
      "198.51.100.1,198.51.100.2": east.addresses,
      "192.0.2.1,192.0.2.2": west.addresses,
      "tank=pool": "tank,trees --allow HostFiles",
    });
    await typeAt(east, "mirror create");
    await untilWriting(west);
    assert.match(await typeAt(east, "mirror -n"), /web1 .*Standby/);
  });

  it("checks a promotion, and fails back", async () => {
    await until("the dry run", async () => /web1 +yes/.test(await typeAt(east, "--dry-run")));
    await typeAt(east, "promote web1", { " db1": "" });
    await untilWriting(east);
  });

  it("promotes the guest after the loss of its site", async () => {
    await east.plugin("mirror run web");
    await east.site.powerOff();
    await typeAt(west, "--confirm-off");
    await untilWriting(west);
  });

  it("starts it without the peer after a power loss", async () => {
    await west.site.powerOff();
    await west.site.powerOn();
    const waits = async () => findCondition(await west.mirror(), "Ready").reason === "WaitsForPeer";
    await until("west to wait for its peer", waits, PATIENCE_MS);
    await typeAt(west, "confirm-primary");
    await untilWriting(west);
  });
});
