/**
 * Each package is installed below a scratch folder and used from there, with the Node and npm of the machine on the
 * PATH.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { load } from "js-yaml";
import { ensureBinaries, RESTIC_VERSION } from "../../e2e/tools/index.ts";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";
import { digestOf, imageConfig, programVersion } from "../image/index.ts";
import { writeRelease } from "./index.ts";

const repository = join(import.meta.dirname, "../..");
const version = programVersion();
const { architecture } = imageConfig();

describe("the files of a release", { skip: whyNoControlPlane() ?? false, timeout: 1_400_000 }, () => {
  let scratch: string;
  let plane: ControlPlane;
  const released = (name: string) => join(scratch, "dist", name);
  const folder = (name: string) => {
    mkdirSync(join(scratch, name), { recursive: true });
    return join(scratch, name);
  };
  const run = async (command: string, ...args: string[]) => (await execa(command, args, { cwd: scratch })).stdout;

  before(async () => {
    scratch = mkdtempSync(join(tmpdir(), "quorate-release-"));
    await writeRelease(folder("dist"), "https://example.org/v/", () => {});
    plane = await startControlPlane({ cluster: true });
    const { helm } = await ensureBinaries(["helm"]);
    const chart = released(`quorate-chart-${version}.tgz`);
    await run(
      helm,
      "install",
      "quorate",
      chart,
      "-n",
      "quorate",
      "--create-namespace",
      "--set=image.repository=quorate/quorate",
      "--kubeconfig",
      plane.kubeconfig,
    );
    await kindsEstablished(plane);
    await plane.kubectl(["create", "namespace", "page"]);
    const cluster = readFileSync(join(repository, "examples/cluster.yaml"), "utf8");
    await plane.kubectl(["create", "-f", "-"], { input: cluster.replace("namespace: lab", "namespace: page") });
  });
  after(async () => {
    await plane?.stop();
    rmSync(scratch, { recursive: true, force: true });
  });

  /**
   * kubectl finds the plugin in `bin`, and it gets a certificate from the API server; `quorate` loads its parts and
   * simulates a failover.
   */
  async function use(bin: string): Promise<void> {
    const env = { PATH: `${bin}:${process.env.PATH}`, KUBECONFIG: plane.kubeconfig };
    const cwd = mkdtempSync(join(scratch, "use-"));
    const { stdout } = await execa(plane.binaries.kubectl ?? "", ["quorate", "host-config", "n4", "-n", "lab"], {
      env,
      cwd,
    });
    assert.match(stdout, /signs in as quorate:agent:lab:n4/);
    const kubectl = (...args: string[]) => execa(plane.binaries.kubectl ?? "", args, { env, reject: false });
    assert.match((await kubectl("__complete", "quorate", "statu")).stdout, /^status\t/);
    const ui = kubectl("quorate", "ui", "-n", "page");
    const [url] = /http:\S+/.exec(String(await once(ui.stdout, "data"))) ?? [];
    try {
      for (const file of ["", "ui/page/app.ts", "lib/preact/dist/preact.mjs", "lib/@novnc/novnc/core/rfb.js"])
        assert.equal((await fetch(`${url}${file}`)).status, 200, file);
      assert.match(await (await fetch(`${url}licenses.txt`)).text(), /Mozilla Public License Version 2\.0/);
    } finally {
      ui.kill();
    }
    const quorate = join(bin, "quorate");
    for (const part of ["agent", "controllers", "keeper", "relay"])
      assert.match(await run(quorate, part, "--help"), /usage/i);
    assert.match(await run(quorate, "simulate", join(repository, "simulator/scenarios/cut-node.json")), /"class":/);
    await assert.rejects(run(quorate, "lab", "--help"), /only in a checkout/);
  }

  it("have checksums", async () => {
    const { stdout } = await execa("sha256sum", ["--check", "SHA256SUMS"], { cwd: folder("dist") });
    assert.equal(stdout.match(/: OK$/gm)?.length, 8);
  });

  it("the chart installs the controllers", async () => {
    const { stdout } = await plane.kubectl(["get", "deployments", "-n", "quorate", "-o", "name"]);
    assert.match(stdout, /quorate-controllers/);
  });

  it("npm installs the archive, which has no tests", async () => {
    const archive = released(`quorate-${version}.tgz`);
    assert.doesNotMatch(await run("tar", "-tzf", archive), /\.test\.ts$|\/testing\//m);
    await run("npm", "install", "--global", "--prefix", folder("npm"), archive);
    await use(join(scratch, "npm/bin"));
  });

  it("npm installs the last commit from git", async () => {
    await run("git", "clone", "--quiet", "--depth=1", `file://${repository}`, "clone");
    await run("npm", "install", "--global", "--prefix", folder("git"), `git+file://${scratch}/clone`);
    rmSync(join(scratch, "clone"), { recursive: true });
    await use(join(scratch, "git/bin"));
  });

  it("krew's manifest describes an archive that runs", async () => {
    const { spec } = load(readFileSync(released("quorate.yaml"), "utf8")) as {
      spec: { platforms: Record<string, string>[] };
    };
    const { uri = "", sha256, bin = "" } = spec.platforms[0] ?? {};
    const archive = released(uri.replace("https://example.org/v/", ""));
    assert.equal(await digestOf(archive), `sha256:${sha256}`);
    await run("tar", "-xzf", archive, "-C", folder("krew"));
    await use(dirname(join(scratch, "krew", bin)));
  });

  it("dpkg installs the agent with a valid unit, and removes it", async () => {
    const root = folder("deb");
    writeFileSync(join(folder("deb/var/lib/dpkg"), "status"), "");
    const dpkg = [`--root=${root}`, `--log=${scratch}/dpkg.log`, "--force-depends,script-chrootless,not-root"];
    await run("dpkg", ...dpkg, "--install", released(`quorate-agent_${version.replace("-", "~")}_${architecture}.deb`));
    await use(join(root, "usr/bin"));
    assert.match(
      await run(join(root, "usr/lib/quorate/bin/restic"), "version"),
      new RegExp(`^restic ${RESTIC_VERSION} `),
    );
    const unit = join(root, "lib/systemd/system/quorate-agent.service");
    await run("systemd-analyze", "verify", `--root=${root}`, "--recursive-errors=no", unit);
    await run("dpkg", ...dpkg, "--purge", "quorate-agent");
    assert.equal(existsSync(join(root, "usr/lib/quorate")), false);
  });

  it("the Containerfile's command writes the files of the image", async () => {
    const [layout, unpacked] = [folder("layout"), folder("unpacked")];
    await run("tar", "-xf", released(`quorate-image-${version}-${architecture}.tar`), "-C", layout);
    const json = (file: string) => JSON.parse(readFileSync(file, "utf8"));
    const blob = ({ digest }: { digest: string }) => join(layout, "blobs", digest.replace(":", "/"));
    const { layers } = json(blob(json(join(layout, "index.json")).manifests[0]));
    for (const layer of layers) await run("tar", "-xzf", blob(layer), "-C", unpacked);
    await run(process.execPath, join(repository, "hack/image/command.ts"), "--root", "rootfs");
    assert.equal(await run("diff", "--recursive", "--no-dereference", unpacked, "rootfs"), "");
  });

  it("the SBOM lists what runs, and no tool of development", () => {
    const { components } = JSON.parse(readFileSync(released(`quorate-${version}.cdx.json`), "utf8"));
    const names = components.map(({ name }: { name: string }) => name);
    for (const name of ["node", "koffi", "ajv", "libc6", "corosync-qnetd", "restic"])
      assert.ok(names.includes(name), name);
    const licenseOf = (wanted: string) => components.find(({ name }) => name === wanted)?.licenses[0].license.id;
    assert.deepEqual(["preact", "@xterm/xterm", "@novnc/novnc"].map(licenseOf), ["MIT", "MIT", "MPL-2.0"]);
    assert.equal(names.includes("esbuild"), false);
  });
});
