import assert from "node:assert/strict";
import { test } from "node:test";
import { recordings } from "../testing/recordings.ts";
import { BtrfsCli } from "./btrfs-cli.ts";

for (const { release, play } of recordings(import.meta.dirname))
  test(`${release}: a disk, its snapshot and the copy of that are told apart`, async () => {
    using host = play();
    const shown = await Promise.all(
      ["live", "base", "copy/base"].map((name) => new BtrfsCli(host).show(`/run/pool/guests/${name}`)),
    );
    assert.deepEqual(
      shown.map(({ isReadOnly }) => isReadOnly),
      [false, true, true],
    );
    assert.deepEqual(
      shown.map(({ receivedUuid }) => receivedUuid),
      [undefined, undefined, shown[1]?.uuid],
    );
    assert.equal(new Set(shown.map(({ uuid }) => uuid)).size, 3);
  });
