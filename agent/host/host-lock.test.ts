import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { type HostLock, takeHostLock } from "./host-lock.ts";
import { FakeHost } from "./testing/fake-host.ts";

const LOCK = "/run/quorate/agent.lock";
const held = (lock: HostLock | string): HostLock => {
  assert.ok(typeof lock !== "string", `another has it: ${lock}`);
  return lock;
};

test("the lock is exclusive; a contender learns the holder, and acquires it after the release", async () => {
  using host = new FakeHost();
  const first = held(await takeHostLock(host, LOCK, "process 1, DaemonSet"));
  assert.equal(await takeHostLock(host, LOCK, "process 2"), "process 1, DaemonSet");
  assert.equal(await takeHostLock(host, LOCK, "process 2"), "process 1, DaemonSet", "asking changes nothing");
  await first[Symbol.asyncDispose]();
  const second = held(await takeHostLock(host, LOCK, "process 2"));
  assert.equal(await takeHostLock(host, LOCK, "process 3"), "process 2");
  await second[Symbol.asyncDispose]();
});

test("another process holds the lock until it exits, even by a kill", async (t) => {
  using host = new FakeHost();
  mkdirSync(dirname(host.path(LOCK)), { recursive: true });
  const other = spawn("flock", ["--no-fork", host.path(LOCK), "sh", "-c", "echo locked; exec sleep 600"], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  t.after(() => other.kill("SIGKILL"));
  const gone = once(other, "exit");
  await once(other.stdout, "data");
  assert.equal(await takeHostLock(host, LOCK, "me"), "it has not identified itself yet");
  other.kill("SIGKILL");
  await gone;
  await held(await takeHostLock(host, LOCK, "me"))[Symbol.asyncDispose]();
});

test("child processes do not inherit the lock", async (t) => {
  using host = new FakeHost();
  const lock = held(await takeHostLock(host, LOCK, "me"));
  const child = spawn("sleep", ["600"], { stdio: "ignore" });
  t.after(() => child.kill("SIGKILL"));
  await once(child, "spawn");
  await lock[Symbol.asyncDispose]();
  await held(await takeHostLock(host, LOCK, "the next"))[Symbol.asyncDispose]();
});

test("a lock that cannot be taken for another reason is an error, not contention", async () => {
  using host = new FakeHost();
  rmSync(host.path(LOCK), { recursive: true, force: true });
  mkdirSync(host.path(LOCK), { recursive: true });
  await assert.rejects(takeHostLock(host, LOCK, "me"), { reason: "LockFailed", message: /agent.lock.*EISDIR/ });
});
