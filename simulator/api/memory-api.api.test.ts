import { after, before, describe } from "node:test";
import { startApi } from "../../crds/testing/index.ts";
import { KubeClient, NAMESPACES } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { apiConformance } from "./testing/api-conformance.ts";

describe("what is asked of the API in memory", { skip: whyNoControlPlane() ?? false, timeout: 900_000 }, () => {
  let controlPlane: ControlPlane;
  let api: KubeClient;
  let namespaces = 0;
  before(async () => {
    controlPlane = await startApi();
    api = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
  });
  after(() => controlPlane?.stop());

  apiConformance("a real API server", async () => {
    namespaces += 1;
    const namespace = `conformance-${namespaces}`;
    await api.create(NAMESPACES, { metadata: { name: namespace } });
    return { api, namespace };
  });
});
