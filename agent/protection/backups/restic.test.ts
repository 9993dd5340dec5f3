import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { Restic } from "./restic.ts";

test("restic's memory does not grow with the host's CPUs", async (t) => {
  using host = new FakeHost();
  const spawn = t.mock.method(host, "spawn");
  await new Restic({ host, program: "restic", env: {}, args: [], signal: t.signal }).run(["version"]);
  assert.match(spawn.mock.calls[0].arguments[2].env.GOMAXPROCS, /^[1-4]$/);
});
