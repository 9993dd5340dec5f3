/** The choice between a package and a build. The client and Go are scripts, so nothing is downloaded or compiled. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { cachedPath, ensureBinaries, findBinary } from "./binaries.ts";
import { BUNDLES } from "./bundles.ts";

const KUBERNETES = BUNDLES[0]?.programs ?? [];
const INSTALLS = `PATH=/usr/bin:/bin; echo "$@" >> "$QUORATE_CACHE/calls"; mkdir -p "$6/bin"; cd "$6/bin"
for p in ${KUBERNETES.join(" ")}; do install /dev/null $p; done`;

let cache: string;
let said: string[];
const progress = (line: string) => void said.push(line);

function writeProgram(path: string, script = ""): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

beforeEach(() => {
  cache = mkdtempSync(join(tmpdir(), "quorate-conda-"));
  said = [];
  Object.assign(process.env, {
    QUORATE_CACHE: cache,
    PATH: join(cache, "path"),
    KUBEBUILDER_ASSETS: "",
    QUORATE_TOOLS: "",
  });
  writeProgram(join(cache, "path/go"), '/usr/bin/install /dev/null "$8"');
});
afterEach(() => rmSync(cache, { recursive: true, force: true }));

test("one missing program of Kubernetes brings all of them from conda-forge, pinned, and once", async () => {
  writeProgram(join(cache, "path/mamba"), INSTALLS);
  writeProgram(cachedPath("kubelet"));
  assert.equal(findBinary("kube-apiserver"), undefined);
  for (let again = 0; again < 2; again++) await ensureBinaries(["kube-apiserver", "kubelet"], progress);
  for (const name of KUBERNETES) assert.match(findBinary(name) ?? "", /conda-forge-kubernetes-1\.34\.3/);
  assert.equal(findBinary("etcd"), undefined);
  assert.match(said.join("\n"), /^fetching Kubernetes \(1.34.3\) from conda-forge, once.*$/);
  assert.match(
    readFileSync(join(cache, "calls"), "utf8"),
    /^create .* --override-channels --channel conda-forge( kubernetes-\w+==1\.34\.3){3}\n$/,
  );
});

test("programs that are built already are used", async () => {
  writeProgram(join(cache, "path/conda"), INSTALLS);
  writeProgram(cachedPath("kubelet"));
  await ensureBinaries(["kubelet"], progress);
  assert.equal(findBinary("kubelet"), cachedPath("kubelet"));
  assert.equal(existsSync(join(cache, "calls")), false);
});

test("without a client the program is built", async () => {
  assert.deepEqual(await ensureBinaries(["kubelet"], progress), { kubelet: cachedPath("kubelet") });
  assert.match(said.join("\n"), /^building kubelet.*$/);
});

test("QUORATE_TOOLS=source ignores a fetched package, and an unknown value is refused", async () => {
  writeProgram(join(cache, "path/mamba"), INSTALLS);
  await ensureBinaries(["kubelet"], progress);
  process.env.QUORATE_TOOLS = "source";
  assert.deepEqual(await ensureBinaries(["kubelet"], progress), { kubelet: cachedPath("kubelet") });
  process.env.QUORATE_TOOLS = "sources";
  await assert.rejects(ensureBinaries(["kubelet"], progress), /set it to packages or source/);
});

test("a fetch that fails says why, leaves nothing, and is followed by a build", async () => {
  writeProgram(join(cache, "path/micromamba"), `${INSTALLS}\necho 'no route to the channel' >&2; exit 1`);
  await ensureBinaries(["kubelet"], progress);
  assert.equal(findBinary("kubelet"), cachedPath("kubelet"));
  assert.match(said.join("\n"), /no route to the channel\nbuilding kubelet/);
  assert.deepEqual(
    readdirSync(join(cache, "tools")).filter((name) => name.startsWith("conda-forge")),
    [],
  );
});
