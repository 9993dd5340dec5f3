import assert from "node:assert/strict";
import { webcrypto, X509Certificate } from "node:crypto";
import { after, before, describe, it } from "node:test";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { agentClient, agentPodClient, controllersClient } from "../../charts/quorate/testing.ts";
import { CLUSTER_NODES } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import {
  CERTIFICATE_SIGNING_REQUESTS,
  type CertificateSigningRequest,
  CONFIG_MAPS,
  KubeClient,
  SECRETS,
} from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { applyAll, eventually, must, startApi } from "../membership/testing/index.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { newAuthority } from "./authority.ts";
import { authorityController, certificateController } from "./controller.ts";

const skip = whyNoControlPlane() ?? false;
const P256 = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const RELEASE = "quorate-system";

describe("the certificates controller", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  const running: RunningController[] = [];

  /** A request for the identity of a node, made with these credentials. */
  const ask = async (as: KubeClient, node: string, namespace = "lab"): Promise<string> => {
    const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
    const name = [{ CN: [node] }, { O: [`quorate:${namespace}`] }];
    const pem = (await x509.Pkcs10CertificateRequestGenerator.create({ name, keys, signingAlgorithm: P256 })).toString(
      "pem",
    );
    return create(as, pem);
  };
  const create = async (as: KubeClient, pem: string): Promise<string> => {
    const name = `test-${Math.random().toString(36).slice(2)}`;
    const request = Buffer.from(pem).toString("base64");
    await as.create(CERTIFICATE_SIGNING_REQUESTS, {
      metadata: { name },
      spec: { request, signerName: "quorate.dev/agent", usages: ["digital signature", "client auth", "server auth"] },
    });
    return name;
  };
  const answered = (name: string) =>
    eventually(
      `answer to ${name}`,
      async (): Promise<CertificateSigningRequest> => {
        const request = await client.get(CERTIFICATE_SIGNING_REQUESTS, { name });
        assert.ok(request);
        return request;
      },
      ({ status }) =>
        assert.ok(
          status?.certificate ?? status?.conditions?.some(({ type }) => type === "Denied"),
          JSON.stringify(status),
        ),
    );
  const denial = async (name: string) => {
    const { status } = await answered(name);
    assert.equal(status?.certificate, undefined);
    const condition = status?.conditions?.find(({ type }) => type === "Denied");
    return `${condition?.reason}: ${condition?.message}`;
  };
  const podClient = (node: string) => agentPodClient(controlPlane, node);

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    for (const namespace of ["lab", "other", RELEASE]) await controlPlane.kubectl(["create", "namespace", namespace]);
    await controlPlane.kubectl(["create", "serviceaccount", "quorate-agent", "-n", RELEASE]);
    const log = processLog("certificates-test");
    const controllers = await controllersClient(controlPlane);
    const parts = { client: controllers, clock: systemClock, log, releaseNamespace: RELEASE };
    running.push(await runController(authorityController(parts), parts));
    running.push(await runController(certificateController(parts), parts));
    const node = (name: string) => ({ kind: "ClusterNode", metadata: { name }, spec: {} });
    await applyAll(controlPlane, "lab", [
      { kind: "Cluster", metadata: { name: "lab" }, spec: { links: [{ network: "10.6.0.0/24" }] } },
      node("n1"),
      node("n2"),
    ]);
    await client.applyStatus(
      CLUSTER_NODES,
      { metadata: { namespace: "lab", name: "n1" }, status: { links: [{ number: 0, address: "10.6.0.1" }] } },
      { fieldManager: "quorate-membership" },
    );
  });
  after(async () => {
    for (const each of running) await each.stop();
    await controlPlane?.stop();
  });

  it("creates a cluster's CA once, publishes its certificate, and stores its key in a Secret", async () => {
    const map = await eventually(
      "the authority",
      () => client.get(CONFIG_MAPS, { namespace: "lab", name: "quorate-ca" }),
      (found) => assert.ok(found),
    );
    const certificate = new X509Certificate(map?.data?.["ca.crt"] ?? "");
    assert.ok(certificate.ca);
    assert.deepEqual(Object.keys(map?.data ?? {}), ["ca.crt"]);
    const { data = {} } = await must(client, SECRETS, RELEASE, "quorate-authorities");
    assert.equal(Buffer.from(data["lab.crt"] ?? "", "base64").toString(), map?.data?.["ca.crt"]);
    assert.deepEqual(Object.keys(data).sort(), ["lab.crt", "lab.key"], "no cluster, no authority");
    assert.deepEqual(
      (await client.list(SECRETS, { namespace: "lab" })).items,
      [],
      "who reads Secrets there reads no key",
    );
  });

  it("moves an authority that an older version kept in the cluster's namespace", async () => {
    const { cert, key } = await newAuthority("the old one", Date.now());
    const data = { "tls.crt": btoa(cert), "tls.key": btoa(key) };
    const old = { namespace: "moves", name: "quorate-ca" };
    await controlPlane.kubectl(["create", "namespace", "moves"]);
    await client.create(SECRETS, { metadata: old, type: "kubernetes.io/tls", data });
    await applyAll(controlPlane, "moves", [
      { kind: "Cluster", metadata: { name: "moves" }, spec: { links: [{ network: "10.6.0.0/24" }] } },
    ]);
    await eventually(
      "the authority is moved",
      () => client.get(SECRETS, old),
      (found) => assert.equal(found, undefined),
    );
    const kept = await must(client, SECRETS, RELEASE, "quorate-authorities");
    assert.deepEqual([kept.data?.["moves.crt"], kept.data?.["moves.key"]], [data["tls.crt"], data["tls.key"]]);
  });

  it("makes another authority when its Secret is deleted, for all agents, and signs with that", async () => {
    const before = await must(client, CONFIG_MAPS, "lab", "quorate-ca");
    await client.delete(SECRETS, { namespace: RELEASE, name: "quorate-authorities" });
    const { status } = await answered(await ask(await podClient("n1"), "n1"));
    const now = await must(client, CONFIG_MAPS, "lab", "quorate-ca");
    assert.notEqual(now.data?.["ca.crt"], before.data?.["ca.crt"], "by which agents ask for new certificates");
    const authority = new X509Certificate(now.data?.["ca.crt"] ?? "");
    const issued = new X509Certificate(Buffer.from(status?.certificate ?? "", "base64"));
    assert.ok(issued.verify(authority.publicKey));
    const { data = {} } = await must(client, SECRETS, RELEASE, "quorate-authorities");
    assert.equal(Buffer.from(data["lab.crt"] ?? "", "base64").toString(), now.data?.["ca.crt"]);
  });

  it("signs for the agent's pod on the node that it names", async () => {
    const { status } = await answered(await ask(await podClient("n1"), "n1"));
    const issued = new X509Certificate(Buffer.from(status?.certificate ?? "", "base64"));
    const map = await must(client, CONFIG_MAPS, "lab", "quorate-ca");
    assert.ok(issued.verify(new X509Certificate(map.data?.["ca.crt"] ?? "").publicKey));
    assert.match(issued.subject, /CN=n1\nO=quorate:lab/);
    assert.equal(issued.checkIP("10.6.0.1"), "10.6.0.1");
    assert.deepEqual(
      status?.conditions?.map(({ type, reason }) => `${type} ${reason}`),
      ["Approved AgentOfItsNode"],
    );
  });

  it("signs for the agent's unit of the node that it names", async () => {
    const { status } = await answered(await ask(await agentClient(controlPlane, "lab", "n2"), "n2"));
    assert.ok(status?.certificate);
  });

  it("denies the identity of another node, with the reason", async () => {
    assert.match(
      await denial(await ask(await podClient("n1"), "n2")),
      /NotThisNodesAgent: a pod on node "n1" may not have the identity of node "n2"/,
    );
    assert.match(
      await denial(await ask(await agentClient(controlPlane, "lab", "n1"), "n2")),
      /NotThisNodesAgent: user "quorate:agent:lab:n1" is not the agent of node "n2"/,
    );
    assert.match(await denial(await ask(client, "n1")), /NotThisNodesAgent/);
  });

  it("denies a node that is not of the cluster", async () => {
    assert.match(
      await denial(await ask(await podClient("n3"), "n3")),
      /NoSuchNode: there is no ClusterNode "n3" in namespace "lab"/,
    );
    assert.match(
      await denial(await ask(await agentClient(controlPlane, "other", "n1"), "n1", "other")),
      /NoSuchNode: .*"other"/,
    );
  });

  it("denies a request that is not a valid agent request", async () => {
    const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
    const pem = (
      await x509.Pkcs10CertificateRequestGenerator.create({ name: "CN=n1", keys, signingAlgorithm: P256 })
    ).toString("pem");
    assert.match(
      await denial(await create(await podClient("n1"), pem)),
      /UnsoundRequest: the subject needs exactly one O/,
    );
  });
});
