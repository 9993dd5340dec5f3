import assert from "node:assert/strict";
import { test } from "node:test";
import { CommandError } from "../../../host/index.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { HostConfinement } from "./confinement.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const probes = (host: FakeHost) => host.commands.filter((command) => command.startsWith("systemd-run"));

test("a unit gets its own files, two devices, and nothing else of its host", async () => {
  using host = new FakeHost().on(["mkdir"], "").on(["systemd-run"], "");
  const confinement = new HostConfinement(host);
  assert.equal(confinement.told, undefined, "nothing was confined yet");
  const { properties, problem } = await confinement.of({
    writes: [FOLDER, "/tank/a: b/disk.raw", "/dev/zvol/x"],
    root: false,
  });
  assert.equal(problem, undefined);
  for (const property of [
    "CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_SETPCAP",
    "NoNewPrivileges=yes",
    "DevicePolicy=closed",
    "ProtectSystem=strict",
    "ProtectHome=tmpfs",
    "PrivateTmp=yes",
    "TemporaryFileSystem=/run:mode=0755",
    "RestrictAddressFamilies=AF_UNIX",
    "LimitNOFILE=524288",
    `BindPaths=${FOLDER}`,
    "BindPaths=/tank/a\\:\\ b/disk.raw",
    "DeviceAllow=/dev/zvol/x rw",
  ])
    assert.ok(properties.includes(property), property);
  assert.deepEqual(confinement.told, {});
  const { properties: asRoot } = await confinement.of({ writes: [FOLDER], root: true });
  assert.ok(asRoot.includes("CapabilityBoundingSet=CAP_DAC_OVERRIDE"));
  assert.equal(probes(host).length, 1, "a host that can is asked once");
});

test("without a private view of the host, the other restrictions apply, and the lack is reported and rechecked", async () => {
  const output = { exitCode: 226, stdout: "", stderr: "Failed to set up mount namespacing" };
  const failure = new CommandError("CommandFailed", "Failed to set up mount namespacing", output);
  using host = new FakeHost().on(["mkdir"], "").on(["systemd-run"], failure);
  const confinement = new HostConfinement(host);
  const { properties, problem } = await confinement.of({ writes: [FOLDER], root: false });
  assert.match(problem ?? "", /mount namespacing/);
  assert.match(confinement.told?.problem ?? "", /a view of its own .*mount namespacing/);
  assert.ok(properties.includes("DevicePolicy=closed"));
  assert.ok(!properties.some((property) => /^(Protect|BindPaths|PrivateTmp|TemporaryFileSystem)/.test(property)));
  host.on(["systemd-run"], "");
  assert.equal((await confinement.of({ writes: [FOLDER], root: false })).problem, undefined);
  assert.deepEqual(confinement.told, {});
});

test("a path that could be read as another setting is refused", async () => {
  using host = new FakeHost().on(["mkdir"], "").on(["systemd-run"], "");
  for (const path of ["/a\nb", "/a%n", '/a"b', "/a\\b", "relative", "/a'b"])
    await assert.rejects(new HostConfinement(host).of({ writes: [path], root: false }), { reason: "UnfitPath" }, path);
});
