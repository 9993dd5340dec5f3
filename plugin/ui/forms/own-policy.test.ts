import assert from "node:assert/strict";
import { test } from "node:test";
import { BACKUP_POLICIES } from "../../../crds/index.ts";
import { ownChanges } from "./own-policy.ts";

const guest = { kind: "Guest", metadata: { name: "web", labels: { tier: "gold" } }, spec: {} };
const policy = (name, priority, matchLabels) => ({
  metadata: { name },
  spec: { guestSelector: { matchLabels }, priority },
});
const own = policy("web", 1, { "quorate.dev/guest": "web" });
const gold = (priority) => policy("gold", priority, guest.metadata.labels);

for (const kind of ["ReplicationPolicy", "HAPolicy"])
  test(`a guest is not labelled if another ${kind} would take it from its present one`, async () => {
    const changesWith = (...policies) => {
      const client = { list: async (type) => ({ items: type.kind === kind ? policies : [] }) };
      return ownChanges({ client, namespace: "lab", subject: "web" }, guest, BACKUP_POLICIES, undefined, {});
    };
    await assert.rejects(changesWith(gold(0), own), /may remove it from another policy/);
    assert.equal((await changesWith(own, gold(2))).length, 2);
    assert.equal((await changesWith(own)).length, 2);
  });
