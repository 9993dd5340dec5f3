import assert from "node:assert/strict";
import { test } from "node:test";
import { BACKUP_POLICIES } from "../../../crds/index.ts";
import { ownChanges } from "./own-policy.ts";

const guest = { kind: "Guest", metadata: { name: "web", labels: { tier: "gold" } }, spec: {} };
const policy = (name, year, matchLabels) => ({
  metadata: { name, creationTimestamp: `${year}-01-01T00:00:00Z` },
  spec: { guestSelector: { matchLabels } },
});
const own = policy("web", 2025, { "quorate.dev/guest": "web" });
const gold = (year) => policy("gold", year, guest.metadata.labels);

for (const kind of ["ReplicationPolicy", "HAPolicy"])
  test(`a guest is not labelled if an older ${kind} would take it from its present one`, async () => {
    const changesWith = (...policies) => {
      const client = { list: async (type) => ({ items: type.kind === kind ? policies : [] }) };
      return ownChanges({ client, namespace: "lab", subject: "web" }, guest, BACKUP_POLICIES, undefined, {});
    };
    await assert.rejects(changesWith(gold(2026), own), /may remove it from another policy/);
    assert.equal((await changesWith(own, gold(2024))).length, 2);
    assert.equal((await changesWith(own)).length, 2);
  });
