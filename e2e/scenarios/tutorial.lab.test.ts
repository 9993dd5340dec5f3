import assert from "node:assert/strict";
import { resolve } from "node:path";
import { it } from "node:test";
import { follow } from "../docs/testing/page.ts";
import { findLab, labUp, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";

/** The name that `quorate lab` uses when none is given, as in the tutorial. */
const NAME = "lab";
const CHECKOUT = resolve(import.meta.dirname, "../..");
const skip = whyNoLab() ?? (findLab(NAME) === undefined ? false : `the lab "${NAME}" is in use`);

it("each command of the tutorial works on a new lab, and prints what the page shows", { skip }, async (t) => {
  const lab = await labUp({ hosts: 3, name: NAME });
  t.after(() => lab.down());
  await Installed.install(lab);
  const reader = { kubeconfig: lab.kubeconfig, path: lab.path, folder: CHECKOUT, lab: true } as const;
  assert.deepEqual(await follow("getting-started/tutorial.md", reader), []);
});
