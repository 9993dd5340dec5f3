import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkReport } from "./report.ts";

const host = (...addresses) => ({ findings: [], addresses });
const said = (answers, links?) =>
  checkReport(new Map(Object.entries(answers)), links).hosts.map(
    ({ name, ready, findings }) =>
      `${name} ${ready} ${findings.map((each) => `${each.result}: ${each.message}`).join(" | ")}`,
  );

describe("the networks in kubectl quorate check", () => {
  it("without a Cluster, are those that all hosts share with addresses of their own", () => {
    const [n1, , n3] = said({
      n1: host("10.6.0.1/24", "172.17.0.1/16"),
      n2: host("10.6.0.2/24", "172.17.0.1/16"),
      n3: "no agent",
    });
    assert.match(n1, /^n1 true Warning: all hosts are only in 10\.6\.0\.0\/24;/);
    assert.equal(n3, "n3 false Missing: no agent");
    assert.match(
      said({ n1: host("10.6.0.1/24", "fd00::1/64"), n2: host("10.6.0.2/24", "fd00::2/64") })[0],
      /OK: .*fd00::\/64/,
    );
  });

  it("with a Cluster, are its links", () => {
    const links = [{ network: "10.6.0.0/24" }, { network: "fd00::/64" }, {}];
    assert.match(
      said({ n1: host("10.6.0.1/24") }, links)[0],
      /^n1 false OK: 10\.6\.0\.1 \| Missing: it has no address in fd00::\/64;[^|]*$/,
    );
    assert.throws(() => said({ n1: host() }, [{ network: "lan" }]), /link 0 of the Cluster has the network "lan"/);
  });
});
