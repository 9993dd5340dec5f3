import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeForHostName } from "./host-name.ts";

const nodes = ["n1", "n2.example.com", "n3"].map((name, index) => ({ name, nodeId: index + 1 }));

test("finds the node that corosync matches to a host name", () => {
  const idOf = (hostName: string) => nodeForHostName(hostName, nodes)?.nodeId;
  assert.deepEqual(["n1", "n1.example.com", "n2.example.com", "n2", "n2.lab"].map(idOf), [1, 1, 2, 2, 2]);
  assert.deepEqual(["N1", "web", "n11", ""].map(idOf), [undefined, undefined, undefined, undefined]);
});
