import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cluster, Guest, ReplicationJob } from "../../crds/index.ts";
import type { Namespace } from "../../lib/kube/index.ts";
import { keptBecause } from "./removal.ts";

test("copies are removed only if the job alone was deleted", () => {
  const there = (name: string) => ({ metadata: { name } });
  const ending = (name: string) => ({ metadata: { name, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  const job = { metadata: { name: "web.n2", namespace: "lab" }, spec: { guestName: "web" } } as ReplicationJob;
  const why = (change: object) =>
    keptBecause(job, {
      cluster: there("lab") as Cluster,
      guest: there("web") as Guest,
      namespace: there("lab") as Namespace,
      ...change,
    });
  assert.equal(why({}), undefined);
  assert.match(why({ namespace: ending("lab") }) ?? "", /^namespace "lab" is being deleted/);
  assert.match(why({ cluster: undefined }) ?? "", /no Cluster/);
  assert.match(why({ cluster: ending("lab") }) ?? "", /^Cluster "lab" is being deleted/);
  assert.match(why({ guest: undefined }) ?? "", /no Guest "web"/);
  assert.match(why({ guest: ending("web") }) ?? "", /^Guest "web" is being deleted/);
});
