import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { API_VERSION, type ClusterNode } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import type { CorosyncConfig } from "./corosync-config.ts";
import { judgeTopology, SITE_LABEL, type Topology } from "./topology.ts";

/** As many nodes as there are sites; "" is none. */
function topology(sites: readonly string[], more: Partial<Topology> = {}, links = [0, 1]): Topology {
  const names = sites.map((_, index) => `n${index + 1}`);
  const config: CorosyncConfig = {
    clusterName: "lab",
    cipher: "aes256",
    hash: "sha256",
    tokenMilliseconds: 3000,
    tokenCoefficientMilliseconds: 125,
    realtime: true,
    links: links.map((number) => ({ number, priority: 1 })),
    nodes: names.map((name, index) => ({ name, nodeId: index + 1, votes: 1, addresses: [] })),
  };
  const nodes = names.map((name, index) => host(name, sites[index] ?? ""));
  return { config, nodes, deviceVotes: false, disconnectedPairs: [], ...more };
}

function host(name: string, site: string, status: ClusterNode["status"] = {}): ClusterNode {
  const spec = withDefaults("ClusterNode", { spec: {} }) as Pick<ClusterNode, "spec">;
  const metadata = { name, namespace: "lab", ...(site === "" ? {} : { labels: { [SITE_LABEL]: site } }) };
  return { apiVersion: API_VERSION, kind: "ClusterNode", metadata, ...spec, status };
}

const judge = (of: Topology) => {
  const { status, reason, message } = judgeTopology(of);
  return `${status} ${reason}: ${message}`;
};

describe("the topology of a cluster", () => {
  test("is sound when any node or site may be lost", () => {
    assert.equal(judge(topology(["", "", ""])), "True Sound: the loss of any one node leaves a majority");
    assert.match(judge(topology(["a", "b", "c"])), /^True Sound: the loss of any one node or any one of 3 sites/);
  });

  test("names a link that is a single point of failure", () => {
    assert.match(
      judge(topology(["", "", ""], {}, [2])),
      /^False SingleLink: link 2 is the only one, .*switch stops all/,
    );
  });

  test("names every weakness, and takes its reason from the worst", () => {
    const said = judge(topology(["a", "a", "b"], {}, [0]));
    assert.match(said, /^False TwoSites: .*"a".*; also: link 0 is the only one/);
  });

  test("names the two hosts with the highest latency, and their sites", () => {
    const far = (nodeId: number, milliseconds: number) => ({
      linkStatus: [{ number: 1, slowPeers: [{ nodeId, milliseconds }] }],
    });
    const nodes = [host("n1", "a", far(2, 5)), host("n2", "b", far(1, 5)), host("n3", "c", far(1, 9))];
    assert.match(
      judge(topology(["a", "b", "c"], { nodes })),
      /^False SlowNetwork: n1 and n3, at the sites "a" and "c", have a latency of 9 ms over link 1, .*3 ms at most/,
    );
    const here = [host("n1", "", far(2, 5)), host("n2", ""), host("n3", "")];
    assert.match(
      judge(topology(["", "", ""], { nodes: here })),
      /^False SlowNetwork: n1 and n2 have a latency of 5 ms/,
    );
  });

  test("is too large when corosync was not made for it, or takes longer than the reset of a lost host", () => {
    const many = (count: number) => Array.from({ length: count }, () => "");
    const silenceMilliseconds = 15_281;
    assert.match(judge(topology(many(32), { membershipMilliseconds: 15_000, silenceMilliseconds })), /^True/);
    assert.match(judge(topology(many(33))), /^False TooManyNodes: 33 nodes/);
    assert.match(
      judge(topology(many(16), { membershipMilliseconds: 26_620, silenceMilliseconds })),
      /^False SlowMembership: 16 nodes take up to 26.6 s .* the 15.3 s .*spec.tokenMilliseconds lower/,
    );
  });
});
