import assert from "node:assert/strict";
import { test } from "node:test";
import { commonDialect } from "../../peer/index.ts";
import { DIALECTS } from "./dialects.ts";
import { VERSION_1 } from "./version-1.ts";
import { VERSION_2 } from "./version-2.ts";

test("two agents speak the newest version that both know", () => {
  assert.equal(commonDialect("n2", { speaks: [1, 2, 3] }, DIALECTS), VERSION_2);
  assert.equal(commonDialect("n2", { speaks: [1] }, DIALECTS), VERSION_1);
  assert.equal(commonDialect("n2", "pong", DIALECTS), VERSION_1, "an agent that knows no hello");
  assert.throws(() => commonDialect("n2", { speaks: "all" }, DIALECTS), { reason: "ProtocolError" });
});

test("without a common version, the error names the older side and the remedy", () => {
  const refused = (older: string) => ({
    reason: "NoCommonProtocol",
    class: "transient",
    message: new RegExp(`the release on ${older} is the older one. Update its agent`),
  });
  assert.throws(() => commonDialect("n2", { speaks: [7, 8] }, DIALECTS), refused("this node"));
  assert.throws(() => commonDialect("n2", "pong", [VERSION_2]), refused('node "n2"'));
});
