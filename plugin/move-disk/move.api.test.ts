import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { startApi } from "../../crds/testing/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";

const program = join(import.meta.dirname, "..", "..", "bin", "kubectl-quorate");
const storages = ["tank", "fast"].map((name) => ({ name, type: "ZFS", dataset: `${name}/guests` }));

test("move-disk, against a real API server", { skip: whyNoControlPlane() ?? false, timeout: 600_000 }, async (t) => {
  const api = await startApi();
  t.after(() => api.stop());
  const kubectl = async (line: string, input = "") =>
    (await api.kubectl([...line.split(" "), "-n", "lab"], { input })).stdout;
  const apply = (kind: string, name: string, spec: object) =>
    kubectl("apply -f -", JSON.stringify({ apiVersion: "quorate.dev/v1alpha1", kind, metadata: { name }, spec }));
  const report = (status: object) =>
    kubectl(`patch guest web --subresource=status --type=merge -p ${JSON.stringify({ status })}`);
  const quorate = (line: string) =>
    execa(program, [...line.split(" "), "-n", "lab"], { env: { KUBECONFIG: api.kubeconfig }, reject: false });
  await kubectl("create namespace lab");
  await apply("Cluster", "lab", { links: [{ network: "10.6.0.0/24" }], storages });
  await apply("Guest", "web", {
    service: { unit: "web.service" },
    volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
  });
  await report({ nodeName: "n1", volumes: [{ name: "root", storageName: "tank" }] });

  for (const wrong of ["web --to fast", "web root --from tank --to fast", "--from tank --to tank", "web root"])
    assert.equal((await quorate(`move-disk ${wrong}`)).exitCode, 64, wrong);

  const moving = quorate("move-disk --from tank --to fast");
  t.after(() => moving.kill());
  const target = () => kubectl("get guest web -o jsonpath={.spec.volumes[0].storageName}");
  await until("the edit", async () => (await target()) === "fast");
  const move = { name: "root", sourceStorageName: "tank", targetStorageName: "fast" };
  await report({ volumeMoves: [{ ...move, phase: "Copying", copiedBytes: 1, totalBytes: 4 }] });
  assert.match((await quorate("why web")).stdout, /volume "root" moves to fast: Copying: 25 %/);
  await report({ volumeMoves: [], volumes: [{ name: "root", storageName: "fast" }] });
  const { exitCode, stdout, stderr } = await moving;
  assert.equal(exitCode, 0, stderr);
  assert.match(stdout, /^web: volume "root" is on fast\n.*recovery-points -n lab\nbefore you remove tank, /);
  assert.equal((await quorate("move-disk web root --to fast")).stdout, 'web: volume "root" is on fast already');
});
