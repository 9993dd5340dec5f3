import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../kube/testing/index.ts";
import { Claims } from "./claims.ts";

test("runs of a guest share its volumes, but not two runs to one target", () => {
  const claims = new Claims(new ManualClock());
  assert.ok(claims.shared("web1", "n2") && claims.shared("web1", "n3") && claims.shared("web2", "n2"));
  assert.equal(claims.shared("web1", "n2"), undefined);
});

test("an exclusive claim waits for all runs, comes before new ones, and is alone", () => {
  const claims = new Claims(new ManualClock());
  for (const release of [claims.shared("web1", "n2"), claims.shared("web1", "n3")]) {
    assert.equal(claims.exclusive("web1"), undefined);
    release?.();
    assert.equal(claims.shared("web1", "n2"), undefined);
  }
  const release = claims.exclusive("web1") ?? assert.fail();
  assert.equal(claims.shared("web1", "n2"), undefined);
  assert.equal(claims.exclusive("web1"), undefined);
  release();
  assert.ok(claims.exclusive("web1"));
});

test("runs begin again when nobody asks for the exclusive claim any more", async () => {
  const clock = new ManualClock();
  const claims = new Claims(clock);
  claims.shared("web1", "n2");
  claims.exclusive("web1");
  await clock.advance(5_000);
  assert.ok(claims.shared("web1", "n3"));
});
