import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { GuestWatch, StartRefused } from "../../guests/drivers/index.ts";
import { IDLE_COLLABORATORS } from "../../guests/drivers/testing/idle-collaborators.ts";
import { GuestMedia } from "./media.ts";

const signal = new AbortController().signal;
const guest = (status = {}) => ({
  metadata: { name: "web1" },
  spec: { machine: { cdDrives: [{ name: "cd", image: "installer" }] } },
  status,
});
const ranOn = (lastNodeName) => guest({ lastNodeName, hardware: { devices: [{ name: "cd/cd" }] } });

function mediaWith(resolve, said = []) {
  return new GuestMedia(
    { node: "n1", events: { event: ({ reason }) => said.push(reason) } },
    {
      images: { resolve, reconcile: async () => {} },
      seeds: { make: async () => "/seed", remove: async (name) => said.push(`removed ${name}`) },
    },
  );
}

test("a CD keeps a guest waiting before its first run with it, and never after a failover", async () => {
  const said = [];
  const downloading = mediaWith(() => Promise.reject(new StartRefused("ImageNotReady", "12 %")), said);
  const deleted = mediaWith(() => Promise.reject(new QuorateError("ImageMissing", "gone")), said);
  await assert.rejects(deleted.of(guest(), signal), { reason: "ImageMissing" });
  await assert.rejects(downloading.of(ranOn("n1"), signal), { reason: "ImageNotReady" });
  assert.deepEqual((await downloading.of(ranOn("n2"), signal)).cds, {});
  assert.deepEqual((await deleted.of(ranOn("n1"), signal)).cds, {});
  assert.deepEqual(said, ["ImageNotReady", "ImageMissing"]);
});

test("a seed disk is kept while its guest starts, runs or arrives, and is then removed once", async () => {
  const said = [];
  const media = mediaWith(async () => "/cd.iso", said);
  assert.deepEqual(await media.of(guest(), signal), { cds: { cd: "/cd.iso" }, seed: "/seed" });
  let [busy, incoming, processes] = [["web1"], [], []];
  const guests = new GuestWatch(
    { clock: systemClock },
    { ...IDLE_COLLABORATORS, guests: () => [], drivers: { here: async () => new Map(processes) }, onChange: () => {} },
  );
  const removed = async () => {
    await media.reconcile({ guests, owner: { busy: () => busy }, moves: { incoming: () => incoming } }, signal);
    return said;
  };
  assert.deepEqual(await removed(), []);
  guests.expect("web1");
  guests.settled("web1");
  [busy, processes] = [[], [["web1", { state: "Running" }]]];
  assert.deepEqual(await removed(), [], "the start has ended, and the host has not reported the process yet");
  await guests.observe();
  assert.deepEqual(await removed(), []);
  [incoming, processes] = [["web1"], []];
  await guests.observe();
  assert.deepEqual(await removed(), []);
  incoming = [];
  assert.deepEqual(await removed(), ["removed web1"]);
  assert.deepEqual(await removed(), ["removed web1"]);
});
