import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { clusterWithPorts } from "../testing/firewall.ts";
import { firewallRules } from "./firewall.ts";

describe("the firewall of the hosts", () => {
  it("lets each port in from the members' addresses on that link, and closes it for others", () => {
    assert.equal(
      firewallRules({ ...clusterWithPorts(), rulesOnly: false }),
      `# What the hosts of cluster lab (namespace lab) must let in from each other, by "kubectl quorate firewall".
# Regenerate it on all hosts before a node joins, or a link changes.
# Not included: n3, which has no address on a link yet.
table inet quorate
delete table inet quorate
table inet quorate {
  chain input {
    type filter hook input priority filter - 1; policy accept;
    # corosync, link 0
    ip saddr { 10.6.0.1, 10.6.0.2 } udp dport 5405 accept
    udp dport 5405 drop
    # corosync, link 1
    ip6 saddr { fd00:6::1, fd00:6::2 } udp dport 5406 accept
    udp dport 5406 drop
    # agents: replication and migration
    ip saddr { 10.6.0.1, 10.6.0.2 } tcp dport 9809 accept
    ip6 saddr { fd00:6::1, fd00:6::2 } tcp dport 9809 accept
    tcp dport 9809 drop
  }
}
`,
    );
  });

  it("can be only the accept rules, for the host's own chain", () => {
    const rules = firewallRules({ ...clusterWithPorts(), rulesOnly: true }).split("\n");
    assert.ok(rules.includes("ip saddr { 10.6.0.1, 10.6.0.2 } udp dport 5405 accept"));
    assert.ok(!rules.some((rule) => /drop|table/.test(rule)));
  });

  it("opens the port for peers only if there is one", () => {
    const rules = (hasPeers: boolean) => firewallRules({ ...clusterWithPorts(), hasPeers, rulesOnly: true });
    assert.match(rules(true), /^tcp dport 8474 accept$/m);
    assert.doesNotMatch(rules(false), /8474/);
  });

  it("uses no invalid port from a status", () => {
    const { cluster, nodes } = clusterWithPorts();
    const requiredPorts = [{ protocol: "UDP" as const, ports: "1 accept", from: "nodes", to: "nodes", purpose: "x" }];
    const changed = { ...cluster, status: { ...cluster.status, requiredPorts } };
    assert.doesNotMatch(firewallRules({ cluster: changed, nodes, rulesOnly: true }), /accept/);
  });
});
