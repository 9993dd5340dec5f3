import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, it } from "node:test";
import { follow, type Reader } from "../docs/testing/page.ts";
import { findLab, type Lab, labUp, whyNoLab } from "../lab/index.ts";
import { applyPlainClusters } from "../lab/installed/index.ts";

/** The name that `quorate lab` uses when none is given, as in the pages. */
const NAME = "lab";
const CHECKOUT = resolve(import.meta.dirname, "../..");
/** From hosts without Quorate to hosts without Quorate. Each page begins with what the one before it left. */
const PAGES = [
  "getting-started/install.md",
  "how-to/cluster.md",
  "how-to/guests.md",
  "how-to/ha.md",
  "how-to/replication.md",
  "how-to/failover.md",
  "how-to/migration.md",
  "troubleshooting.md",
  "how-to/disaster-recovery.md",
  "how-to/maintenance.md",
  "how-to/uninstall.md",
];
const skip = whyNoLab() ?? (findLab(NAME) === undefined ? false : `the lab "${NAME}" is in use`);

/** e2e/docs/pages.api.test.ts does the same with simulated hosts, as far as those go. */
describe("a reader with a lab", { skip }, () => {
  /** Stands in for the checkout, so that files which the pages make do not stay. */
  const folder = mkdtempSync(join(tmpdir(), "quorate-pages-"));
  let lab: Lab;
  let reader: Reader;
  let stuckAt: string | undefined;

  before(async () => {
    for (const name of readdirSync(CHECKOUT)) symlinkSync(join(CHECKOUT, name), join(folder, name));
    lab = await labUp({ hosts: 4, name: NAME });
    await applyPlainClusters(lab);
    reader = { kubeconfig: lab.kubeconfig, path: lab.path, folder, lab: true };
  });
  after(async () => {
    await lab?.down();
    rmSync(folder, { recursive: true });
  });

  for (const page of PAGES)
    it(`comes to the end of ${page}`, async (context) => {
      if (stuckAt !== undefined) return context.skip(`stuck at ${stuckAt}`);
      stuckAt = page;
      const problems = await follow(page, reader);
      stuckAt = undefined;
      assert.deepEqual(problems, []);
    });
});
