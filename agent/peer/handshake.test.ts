import assert from "node:assert/strict";
import { test } from "node:test";
import { commonWireFormat } from "./index.ts";
import { VERSION_1 } from "./version-1.ts";
import { VERSION_2 } from "./version-2.ts";
import { WIRE_FORMATS } from "./wire-formats.ts";

test("two agents speak the newest version that both know", () => {
  assert.equal(commonWireFormat("n2", { speaks: [1, 2, 3] }, WIRE_FORMATS), VERSION_2);
  assert.equal(commonWireFormat("n2", { speaks: [1] }, WIRE_FORMATS), VERSION_1);
  assert.equal(commonWireFormat("n2", "pong", WIRE_FORMATS), VERSION_1, "an agent that knows no hello");
  assert.throws(() => commonWireFormat("n2", { speaks: "all" }, WIRE_FORMATS), { reason: "ProtocolError" });
});

test("without a common version, the error names the older side and the remedy", () => {
  const refused = (older: string) => ({
    reason: "NoCommonProtocol",
    class: "transient",
    message: new RegExp(`the release on ${older} is the older one. Update its agent`),
  });
  assert.throws(() => commonWireFormat("n2", { speaks: [7, 8] }, WIRE_FORMATS), refused("this node"));
  assert.throws(() => commonWireFormat("n2", "pong", [VERSION_2]), refused('node "n2"'));
});
