import assert from "node:assert/strict";
import { it } from "node:test";
import type { HAResource } from "../../../crds/index.ts";
import { guestsHere } from "./guests.ts";

const resource = (name: string, status?: object) => ({ metadata: { name }, spec: {}, status }) as unknown as HAResource;

it("a guest that runs here is a stray until its record names this node, and undecided until it names any", () => {
  const command = { uid: "u1" };
  const resources = [
    resource("new"),
    resource("moved", { state: "Started", nodeName: "n2", command }),
    resource("own", { state: "Started", nodeName: "n1", command }),
  ];
  const found = guestsHere("n1", resources, new Map(), () => true, ["new", "moved", "own", "not-under-ha"]);
  assert.deepEqual([Object.keys(found.guests), found.strays, found.undecided], [["own"], ["new", "moved"], ["new"]]);
});
