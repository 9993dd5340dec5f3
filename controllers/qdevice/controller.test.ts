import assert from "node:assert/strict";
import { webcrypto } from "node:crypto";
import { describe, test } from "node:test";
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { PODS } from "../../lib/kube/index.ts";
import { CLIENT_AUTH, CURVE, certify } from "../certificates/index.ts";
import { authorityFrom } from "../certificates/testing/postdated.ts";
import type { Keys } from "../keys/index.ts";
import type { Work } from "../runtime/index.ts";
import { planCertificates, planPlacement, type QDeviceFacts } from "./controller.ts";
import { pkcs12 } from "./pkcs12.ts";

const NOW = Date.parse("2027-01-01T00:00:00Z");
const DAY_MS = 86_400_000;
const ca = await authorityFrom(NOW - DAY_MS);
const RELEASE = "quorate-system";
const NONE: Keys = { data: {}, resourceVersion: undefined };
const base64 = (text: string) => Buffer.from(text).toString("base64");
const authorities: Keys = {
  data: { "_qdevice.crt": base64(ca.cert), "_qdevice.key": base64("KEY") },
  resourceVersion: "1",
};
const lab = {
  metadata: { name: "lab", namespace: "prod" },
  spec: { qdevice: { managed: true } },
} as unknown as Cluster;

const plan = (namespace: string, clusters: Cluster[], facts: Partial<QDeviceFacts> = {}) =>
  planCertificates({ namespace, clusters }, facts, RELEASE, NOW);
/** The names of the Secret and of the entries that are written. */
const written = (answer: ReturnType<typeof plan>): string[] => {
  assert.ok("work" in answer, JSON.stringify(answer));
  return writes(answer.work);
};
const writes = (work: Work): string[] =>
  [...JSON.stringify(work).matchAll(/"name":"(quorate-[a-z-]+)"|"([\w.-]+\.(?:crt|key|p12))":/g)].map(
    ([, secret, entry]) => secret ?? entry ?? "",
  );

describe("the certificates of the outside vote", () => {
  test("are made for a cluster with a QDevice, after their authority", () => {
    assert.deepEqual(plan("prod", [lab]), { needs: ["authorities"] });
    assert.deepEqual(plan("prod", [lab], { authorities: NONE }), { needs: ["newAuthority"] });
    const made = plan("prod", [lab], { authorities: NONE, newAuthority: { cert: "CERT", key: "KEY" } });
    assert.deepEqual(written(made), ["quorate-authorities", "_qdevice.crt", "_qdevice.key"]);
    assert.deepEqual(plan("prod", [lab], { authorities }), { needs: ["issued"] });
    assert.deepEqual(plan("prod", [lab], { authorities, issued: NONE }), { needs: ["client"] });
    const issued = plan("prod", [lab], { authorities, issued: NONE, client: Buffer.from("P12") });
    assert.deepEqual(written(issued), ["quorate-corosync-keys", "prod.lab.crt", "prod.lab.p12"]);
  });

  test("stay as long as their authority does, and follow the name of the cluster", () => {
    const data = { "prod.lab.crt": base64(ca.cert), "prod.lab.p12": base64("P12") };
    assert.deepEqual(written(plan("prod", [lab], { authorities, issued: { data, resourceVersion: "2" } })), []);
    const old = { data: { ...data, "prod.lab.crt": base64("OLD") }, resourceVersion: "2" };
    assert.deepEqual(plan("prod", [lab], { authorities, issued: old }), { needs: ["client"] });
    const renamed = { ...lab, spec: { ...lab.spec, clusterName: "other" } };
    assert.deepEqual(plan("prod", [renamed], { authorities, issued: { data, resourceVersion: "2" } }), {
      needs: ["client"],
    });
  });

  test("are replaced if they, or their authority, are not valid yet", async () => {
    const issuedAt = async (wallMs: number) => {
      const { publicKey, privateKey } = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
      const of = { subject: [{ CN: ["lab"] }], publicKey, days: 900, uses: [CLIENT_AUTH] };
      const file = await pkcs12({ certificate: (await certify(ca, wallMs, of)).rawData, privateKey, nickname: "lab" });
      return {
        data: { "prod.lab.crt": base64(ca.cert), "prod.lab.p12": file.toString("base64") },
        resourceVersion: "2",
      };
    };
    assert.deepEqual(written(plan("prod", [lab], { authorities, issued: await issuedAt(NOW) })), []);
    assert.deepEqual(plan("prod", [lab], { authorities, issued: await issuedAt(NOW + DAY_MS) }), { needs: ["client"] });
    const data = { ...authorities.data, "_qdevice.crt": base64((await authorityFrom(NOW + DAY_MS)).cert) };
    assert.deepEqual(plan("prod", [lab], { authorities: { ...authorities, data } }), { needs: ["newAuthority"] });
  });

  test("are there for corosync-qnetd before any cluster asks for it", () => {
    assert.deepEqual(plan(RELEASE, [], { authorities }), { needs: ["qnetd"] });
    const made = plan(RELEASE, [], { authorities, qnetd: NONE, server: Buffer.from("P12") });
    assert.deepEqual(written(made), ["quorate-qnetd", "ca.crt", "qnetd.p12"]);
  });

  test("are not made for others", () => {
    const plain = { ...lab, spec: {} } as unknown as Cluster;
    assert.deepEqual(written(plan("prod", [plain])), []);
    assert.deepEqual(written(plan("prod", [])), []);
  });
});

describe("corosync-qnetd in Kubernetes", () => {
  const restart = { verb: "delete", type: PODS, key: { name: "quorate-qnetd-0" } } as const;
  const nodes = [{ metadata: { name: "n1" } }] as ClusterNode[];
  const votes = { ...lab, status: { qdevice: { state: "Connected" } } } as Cluster;
  const placed = (clusters: Cluster[], nodeName: string) => {
    const answer = planPlacement({ clusters, nodes }, { place: { nodeName, restart } });
    return "work" in answer && answer.work;
  };

  test("moves away from a host of the cluster before its vote counts, and not after that", () => {
    assert.deepEqual(placed([lab], "n1"), restart);
    assert.notDeepEqual(placed([lab], "n3"), restart);
    assert.notDeepEqual(placed([votes], "n1"), restart);
  });
});
