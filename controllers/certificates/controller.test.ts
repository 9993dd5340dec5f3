/** Uses the in-memory API server, on which a test can set the requester. See also `controller.api.test.ts`. */
import assert from "node:assert/strict";
import { webcrypto, X509Certificate } from "node:crypto";
import { after, before, describe, it } from "node:test";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { pino } from "pino";
import { AUTHORITIES, CLUSTER_NODES, CLUSTERS, type Cluster, type ClusterNode } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import {
  CERTIFICATE_SIGNING_REQUESTS,
  type CertificateSigningRequest,
  CONFIG_MAPS,
  SECRETS,
} from "../../lib/kube/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { authorityController, certificateController } from "./controller.ts";
import { authorityFrom } from "./testing/postdated.ts";

const P256 = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

describe("a request for a certificate", () => {
  const client = new MemoryApi(systemClock).client();
  let running: RunningController;

  /** @returns the request once it is answered */
  const ask = async (name: string, username: string, namespace = "lab"): Promise<CertificateSigningRequest> => {
    const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
    const subject = [{ CN: ["n1"] }, { O: [`quorate:${namespace}`] }];
    const made = await x509.Pkcs10CertificateRequestGenerator.create({ name: subject, keys, signingAlgorithm: P256 });
    const request = Buffer.from(made.toString("pem")).toString("base64");
    const spec = { request, signerName: "quorate.dev/agent", usages: [], username };
    await client.create(CERTIFICATE_SIGNING_REQUESTS, { metadata: { name }, spec });
    return until(`an answer to ${name}`, async () => {
      const found = await client.get(CERTIFICATE_SIGNING_REQUESTS, { name });
      const isDenied = found?.status?.conditions?.some(({ type }) => type === "Denied");
      return found?.status?.certificate !== undefined || isDenied ? found : undefined;
    });
  };
  const conditions = ({ status }: CertificateSigningRequest) =>
    status?.conditions?.map(({ type, reason }) => `${type} ${reason}`);

  before(async () => {
    const metadata = { namespace: "lab", name: "n1" };
    await client.create(CLUSTER_NODES, { metadata, spec: {} } as ClusterNode);
    const parts = { client, clock: systemClock, log: pino({ level: "silent" }), releaseNamespace: "quorate" };
    running = await runController(certificateController(parts), parts);
  });
  after(() => running?.stop());

  it("by the agent of the node is signed, by an authority that is made for it", async () => {
    const answered = await ask("own", "quorate:agent:lab:n1");
    assert.deepEqual(conditions(answered), ["Approved AgentOfItsNode"]);
    const published = await client.get(CONFIG_MAPS, { namespace: "lab", name: "quorate-ca" });
    const authority = new X509Certificate(published?.data?.["ca.crt"] ?? "");
    const issued = new X509Certificate(Buffer.from(answered.status?.certificate ?? "", "base64"));
    assert.ok(issued.verify(authority.publicKey));
    const kept = await client.get(SECRETS, { namespace: "quorate", name: AUTHORITIES });
    assert.deepEqual(Object.keys(kept?.data ?? {}).sort(), ["lab.crt", "lab.key"]);
  });

  it("by another agent or for an unknown node is denied, and the latter creates no CA", async () => {
    assert.deepEqual(conditions(await ask("foreign", "quorate:agent:lab:n2")), ["Denied NotThisNodesAgent"]);
    assert.deepEqual(conditions(await ask("none", "quorate:agent:other:n1", "other")), ["Denied NoSuchNode"]);
    const kept = await client.get(SECRETS, { namespace: "quorate", name: AUTHORITIES });
    assert.deepEqual(Object.keys(kept?.data ?? {}).sort(), ["lab.crt", "lab.key"]);
  });

  it("by a node that is being deleted is signed, because its guests have yet to move", async () => {
    const metadata = { namespace: "leaving", name: "n1", finalizers: ["quorate.dev/test"] };
    await client.create(CLUSTER_NODES, { metadata, spec: {} } as ClusterNode);
    await client.delete(CLUSTER_NODES, metadata);
    assert.ok((await ask("leaving", "quorate:agent:leaving:n1", "leaving")).status?.certificate);
  });
});

it("backdates a CA from a clock that was ahead, and keeps its key, name and end", async (t) => {
  const client = new MemoryApi(systemClock).client();
  const { cert, key } = await authorityFrom(Date.now() + 100 * 86_400_000);
  const data = { "lab.crt": btoa(cert), "lab.key": btoa(key) };
  await client.create(SECRETS, { metadata: { namespace: "quorate", name: AUTHORITIES }, data });
  await client.create(CLUSTERS, { metadata: { namespace: "lab", name: "lab" }, spec: {} } as Cluster);
  const parts = { client, clock: systemClock, log: pino({ level: "silent" }), releaseNamespace: "quorate" };
  const running = await runController(authorityController(parts), parts);
  t.after(() => running.stop());
  const published = await until("the CA", () => client.get(CONFIG_MAPS, { namespace: "lab", name: "quorate-ca" }));
  const [earlier, now] = [new X509Certificate(cert), new X509Certificate(published.data?.["ca.crt"] ?? "")];
  assert.ok(now.validFromDate.getTime() < Date.now());
  assert.ok(now.checkIssued(earlier) && now.verify(earlier.publicKey) && now.publicKey.equals(earlier.publicKey));
  assert.equal(now.validTo, earlier.validTo);
});
