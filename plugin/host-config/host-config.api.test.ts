import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";

const repository = join(import.meta.dirname, "../..");

describe("kubectl quorate host-config", { skip: whyNoControlPlane() ?? false, timeout: 900_000 }, () => {
  let plane: ControlPlane;
  let folder: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "quorate-host-config-"));
    plane = await startControlPlane({ cluster: true });
    await plane.kubectl(["apply", "--server-side", "-f", join(repository, "crds/clusternode.yaml")]);
    await kindsEstablished(plane);
  });
  after(async () => {
    await plane?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  const run = (...args: string[]) =>
    execa(join(repository, "bin/kubectl-quorate"), ["host-config", "-n", "lab", ...args], {
      env: { KUBECONFIG: plane.kubeconfig },
      cwd: folder,
      reject: false,
    });
  const requests = async () => (await plane.kubectl(["get", "csr", "-o", "name"])).stdout;

  it("writes a private file with which kubectl signs in as the host's agent", async () => {
    const { stdout, stderr, exitCode } = await run("n4", "--timeout", "5m");
    assert.equal(exitCode, 0, stderr);
    assert.match(stdout, /^n4\.kubeconfig signs in as quorate:agent:lab:n4 until \d{4}-/);
    assert.match(stdout, /repeat with --server.*\n.*no ClusterNode "n4" yet/);
    const kubeconfig = join(folder, "n4.kubeconfig");
    assert.equal(statSync(kubeconfig).mode & 0o777, 0o600);
    assert.match(readFileSync(kubeconfig, "utf8"), /namespace: lab/);
    const { userInfo } = JSON.parse(
      (await plane.kubectl(["auth", "whoami", "-o", "json"], { kubeconfig })).stdout,
    ).status;
    assert.equal(userInfo.username, "quorate:agent:lab:n4");
    assert.ok(userInfo.groups.includes("quorate:agents"));
  });

  it("names the address that the host uses", async () => {
    const server = plane.url.replace("127.0.0.1", "localhost");
    const { stderr, exitCode } = await run("n4", "--file", "other", "--server", server, "--timeout", "5m");
    assert.equal(exitCode, 0, stderr);
    assert.ok(readFileSync(join(folder, "other"), "utf8").includes(`server: ${server}\n`));
  });

  it("overwrites no file, and leaves neither a file nor a request after a timeout", async () => {
    const before = await requests();
    writeFileSync(join(folder, "n5.kubeconfig"), "mine");
    assert.match((await run("n5")).stderr, /n5\.kubeconfig exists/);
    assert.equal(readFileSync(join(folder, "n5.kubeconfig"), "utf8"), "mine");
    assert.match((await run("n6", "--timeout", "0")).stderr, /approved, but not signed/);
    assert.equal(existsSync(join(folder, "n6.kubeconfig")), false);
    assert.equal(await requests(), before);
  });
});
