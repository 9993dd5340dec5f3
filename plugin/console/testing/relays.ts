import { networkInterfaces } from "node:os";
import { RELEASE_NAMESPACE } from "../../../charts/quorate/testing.ts";
import type { ControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";

/** An address of this machine. The API server refuses loopback as the endpoint of a Service. */
export const OWN_ADDRESS = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === "IPv4" && !each.internal && !each.address.startsWith("169.254."))?.address;

/** Points the relay's Service at these local ports, standing in for the kubelet and the controller manager. */
export async function publishRelays(controlPlane: ControlPlane, ports: readonly number[]): Promise<void> {
  const metadata = { name: "quorate-relay", namespace: RELEASE_NAMESPACE };
  const targetRef = { kind: "Pod", ...metadata };
  const pod = { serviceAccountName: "quorate-agent", containers: [{ name: "relay", image: "quorate" }] };
  const subsets = ports.map((port) => ({
    addresses: [{ ip: OWN_ADDRESS, targetRef }],
    ports: [{ name: "relay", port }],
  }));
  const items = [
    { apiVersion: "v1", kind: "Pod", metadata, spec: pod },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { clusterIP: "None", ports: [{ name: "relay", port: 8090 }] },
    },
    // Older API servers read Endpoints; newer ones read EndpointSlices.
    { apiVersion: "v1", kind: "Endpoints", metadata, subsets },
    ...subsets.map(({ ports }, index) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...metadata, name: `relay-${index}`, labels: { "kubernetes.io/service-name": metadata.name } },
      addressType: "IPv4",
      endpoints: [{ addresses: [OWN_ADDRESS], targetRef, conditions: { ready: true } }],
      ports,
    })),
  ];
  await controlPlane.kubectl(["apply", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
  const status = JSON.stringify({ status: { podIP: OWN_ADDRESS, podIPs: [{ ip: OWN_ADDRESS }] } });
  await controlPlane.kubectl([
    "patch",
    "pod",
    metadata.name,
    "-n",
    RELEASE_NAMESPACE,
    "--subresource=status",
    "-p",
    status,
  ]);
}
