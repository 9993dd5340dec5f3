import assert from "node:assert/strict";
import { test } from "node:test";
import { GUESTS } from "../../crds/index.ts";
import { selectedJobs } from "./selected-jobs.ts";

test("-l selects the jobs of the Guests with these labels", async () => {
  const jobs = ["web.n3", "db.n2", "web.n2"].map((name) => ({
    metadata: { name },
    spec: { guestName: name.split(".")[0] },
  }));
  const list = async (type, { labelSelector }) => ({
    items: type === GUESTS ? [{ metadata: { name: labelSelector.split("=")[1] } }] : jobs,
  });
  assert.deepEqual(await selectedJobs({ list }, "lab", [], { selector: "app=web" }), ["web.n2", "web.n3"]);
  await assert.rejects(selectedJobs({ list }, "lab", [], { selector: "app=mail" }), { reason: "NothingSelected" });
});
