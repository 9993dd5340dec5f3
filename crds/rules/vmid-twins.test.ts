import assert from "node:assert/strict";
import { test } from "node:test";
import type { Guest } from "../types.ts";
import { vmidNotUnique, vmidTwins } from "./vmid-twins.ts";

const guest = (name: string, vmid: number | undefined, day: number): Guest =>
  ({
    metadata: { name, creationTimestamp: `2026-01-0${day}T00:00:00Z` },
    status: vmid === undefined ? {} : { vmid },
  }) as Guest;

test("Guests that share a vmid are grouped by age, and Guests with a unique vmid or none are omitted", () => {
  const guests = [
    guest("c", 100, 3),
    guest("a", 100, 2),
    guest("b", 100, 1),
    guest("own", 101, 1),
    guest("x", undefined, 1),
  ];
  const twins = vmidTwins([...guests, guest("y", undefined, 1)]);
  const wanted = { vmid: 100, oldest: "b", younger: ["a", "c"] };
  assert.deepEqual(
    [...twins],
    [
      ["b", wanted],
      ["a", wanted],
      ["c", wanted],
    ],
  );
  assert.match(vmidNotUnique("c", wanted), /^Guest "c" has vmid 100, as the older Guest "b" has/);
});
