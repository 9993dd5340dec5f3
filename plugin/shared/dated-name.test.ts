import assert from "node:assert/strict";
import { test } from "node:test";
import { RESTORES } from "../../crds/index.ts";
import { datedName } from "./dated-name.ts";

test("commands of one second get distinct names", async () => {
  const names = [];
  const at = { namespace: "lab", client: { get: async (_, { name }) => (names.includes(name) ? {} : undefined) } };
  while (names.length < 3) names.push(await datedName(at, RESTORES, "db-", Date.parse("2026-05-31T23:59:59.900Z")));
  assert.deepEqual(names, ["db-20260531-235959", "db-20260601-000000", "db-20260601-000001"]);
});
