import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { pino } from "pino";
import type { WantedKey } from "../../../crds/index.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { AUTHKEY_PATH, CONF_PATH } from "./config-file.ts";
import type { Quorum } from "./quorum.ts";
import { replaceKey } from "./replace-key.ts";
import { sampleConf } from "./testing/recorded.ts";

const OLD = Buffer.alloc(256, 1);
const NEW = Buffer.alloc(256, 2);
const QUORATE = { state: "Running", quorate: true } as Quorum;
const ALONE = { state: "Running", quorate: false } as Quorum;
const STOPPED = { state: "Stopped", message: "" } as Quorum;
const SILENT = { state: "Unresponsive", message: "" } as Quorum;

/**
 * A host with the old key that runs version 4.
 * @returns whether it has the new key now, and whether it ran alone with the old one
 */
async function follow(wanted: Partial<WantedKey>, quorum: Quorum, conf = sampleConf(4)): Promise<[boolean, boolean]> {
  using host = new FakeHost();
  await host.writeFileAtomic(CONF_PATH, conf, { mode: 0o644 });
  await host.writeFileAtomic(AUTHKEY_PATH, OLD, { mode: 0o400 });
  const order = { fingerprint: fingerprintOf(NEW), revision: 2, ...wanted };
  const published = { conf: sampleConf(6), authkey: NEW, wanted: order, quorum };
  const wasAlone = await replaceKey(host, published, pino({ level: "silent" }));
  return [(await host.readFile(AUTHKEY_PATH))?.equals(NEW) === true, wasAlone];
}

describe("the key of a host", () => {
  test("is replaced while corosync runs, if it is the one that is rotated", async () => {
    for (const quorum of [QUORATE, ALONE, STOPPED, SILENT])
      assert.deepEqual(await follow({ replaces: fingerprintOf(OLD) }, quorum), [true, false]);
  });

  test("is replaced on a host that was offline, when it has no quorum", async () => {
    assert.deepEqual(await follow({ configVersion: 5 }, STOPPED), [true, false]);
    assert.deepEqual(await follow({ configVersion: 5 }, ALONE), [true, true], "its corosync is to load it");
    assert.deepEqual(await follow({ configVersion: 5 }, QUORATE), [false, false]);
    assert.deepEqual(await follow({ configVersion: 5 }, SILENT), [false, false]);
  });

  test("is kept unless it is known as an old key of this cluster", async () => {
    const other = sampleConf(4).replace(/cluster_name: \S+/, "cluster_name: other");
    assert.notEqual(other, sampleConf(4));
    for (const quorum of [QUORATE, ALONE, STOPPED]) {
      assert.deepEqual(await follow({}, quorum), [false, false]);
      assert.deepEqual(await follow({ configVersion: 4 }, quorum), [false, false], "it has loaded that version");
      assert.deepEqual(await follow({ configVersion: 5 }, quorum, other), [false, false]);
      const ofOthers = sampleConf(4).replace(/^#.*\n/, "");
      assert.deepEqual(
        await follow({ configVersion: 5 }, quorum, ofOthers),
        [false, false],
        "Quorate did not write it",
      );
      assert.deepEqual(await follow({ replaces: fingerprintOf(NEW) }, quorum), [false, false]);
    }
  });
});
