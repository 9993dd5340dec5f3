import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { runtimeFolder } from "../names.ts";
import { machineConsole } from "./console.ts";

const guest = { namespace: "lab", name: "web1" };

test("a guest that never ran here has no console and an empty log", async () => {
  using host = new FakeHost();
  await assert.rejects(machineConsole(host).connect(guest, "VNC"), { reason: "NotStarted" });
  assert.equal((await machineConsole(host).log(guest)).length, 0);
});

test("a machine that has opened its serial console but not yet its screen counts as not started", async () => {
  using host = new FakeHost();
  const folder = host.path(runtimeFolder(guest));
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/console.sock`, "");
  await assert.rejects(machineConsole(host).connect(guest, "VNC"), { reason: "NotStarted", message: /no screen yet/ });
});

test("links and pipes in the guest's folder are not used, and a huge log is not read whole", async () => {
  using host = new FakeHost();
  const folder = host.path(runtimeFolder(guest));
  mkdirSync(folder, { recursive: true });
  await using other = createServer((socket) => socket.end());
  await once(other.listen(host.path("/other.sock")), "listening");
  writeFileSync(host.path("/other"), "of the host");
  symlinkSync(host.path("/other.sock"), `${folder}/console.sock`);
  symlinkSync(host.path("/other"), `${folder}/console.log`);
  execFileSync("mkfifo", [`${folder}/console.log.1`]);
  await assert.rejects(machineConsole(host).connect(guest, "Serial"), { reason: "NotStarted" });
  assert.equal(String(await machineConsole(host).log(guest)), "");
  await host.folders.remove(`${runtimeFolder(guest)}/console.log.1`);
  writeFileSync(`${folder}/console.log.1`, "");
  truncateSync(`${folder}/console.log.1`, 2 ** 33);
  assert.equal((await machineConsole(host).log(guest)).length, 2 ** 20);
});
