import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { CommandError } from "../../host/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { AUTHKEY_PATH, applyConfig, CONF_PATH, type WantedConfig } from "./config-file.ts";
import { CMAP, QUORATE, sampleConf } from "./testing/recorded.ts";

const FILES = join(import.meta.dirname, "../../../lib/corosync/conf/testdata");
const text = (name: string) => readFileSync(join(FILES, `${name}.conf`), "utf8");
const EMPTY = ["empty", "only-comments", "example-of-debian", "example-of-corosync"];
const FOREIGN = readdirSync(FILES)
  .map((file) => file.replace(".conf", ""))
  .filter((name) => !EMPTY.includes(name));

const OUR_KEY = Buffer.alloc(256, 1);
const THEIR_KEY = Buffer.alloc(128, 2);
const wanted: WantedConfig = { conf: sampleConf(1), version: 1, nodeId: 1, authkey: OUR_KEY, allowedWhen: "Stopped" };

async function hostWith(conf: string | undefined, state: "stopped" | "running" = "stopped"): Promise<FakeHost> {
  const host = new FakeHost();
  const none = new CommandError({ class: "transient", reason: "CommandFailed" }, "why", { stdout: "", stderr: "" });
  host.on(["corosync-quorumtool"], state === "stopped" ? none : QUORATE);
  host.on(["corosync-cfgtool"], "");
  host.on(["uname"], "host1\n");
  if (conf !== undefined) await host.writeFileAtomic(CONF_PATH, conf, { mode: 0o644 });
  await host.writeFileAtomic(AUTHKEY_PATH, THEIR_KEY, { mode: 0o400 });
  return host;
}

const read = async (host: FakeHost, path: string) => (await host.readFile(path))?.toString("latin1");
const folderOf = (host: FakeHost) => readdirSync(host.path("/etc/corosync")).sort();

describe("a corosync.conf that Quorate did not write", () => {
  for (const name of FOREIGN) {
    test(`is not replaced, nor is its key: ${name}`, async () => {
      for (const state of ["stopped", "running"] as const) {
        using host = await hostWith(text(name), state);
        await assert.rejects(applyConfig(host, wanted), {
          reason: "OtherCluster",
          message: /that Quorate did not write/,
        });
        assert.equal(await read(host, CONF_PATH), readFileSync(join(FILES, `${name}.conf`), "latin1"));
        assert.deepEqual(await host.readFile(AUTHKEY_PATH), THEIR_KEY);
        assert.deepEqual(folderOf(host), ["authkey", "corosync.conf"]);
      }
    });
  }

  test("is named by what can be read of it", async () => {
    for (const [name, message] of [
      ["names-as-addresses", /\(cluster "pair", transport knet, nodes left.example \(1\), right.example \(2\)\)/],
      [
        "members-in-interface",
        /\(a cluster without a name, transport udpu, nodes 192.0.2.11, 192.0.2.12, 192.0.2.13\)/,
      ],
      ["multicast-no-nodelist", /\(cluster "storage", transport knet, hosts of 192.0.2.0\)/],
      ["five-nodes-high-ids", /cluster "five", version 41, transport knet, nodes A \(100\), b.example.org \(7\)/],
      ["refused-no-brace", /it cannot be parsed, not even by corosync: line 1: "totem" is no section/],
    ] as const) {
      using host = await hostWith(text(name));
      await assert.rejects(applyConfig(host, wanted), { message });
    }
  });

  test("is replaced when a user has abandoned that cluster, and file and key are kept permanently", async () => {
    using host = await hostWith(text("names-as-addresses"));
    await applyConfig(host, { ...wanted, replacesForeign: true });
    assert.equal(await read(host, CONF_PATH), sampleConf(1));
    assert.deepEqual(await host.readFile(AUTHKEY_PATH), OUR_KEY);
    assert.equal(await read(host, `${CONF_PATH}.before-quorate`), text("names-as-addresses"));
    assert.deepEqual(await host.readFile(`${AUTHKEY_PATH}.before-quorate`), THEIR_KEY);
    assert.equal(statSync(host.path(`${AUTHKEY_PATH}.before-quorate`)).mode & 0o777, 0o400);

    await host.writeFileAtomic(CONF_PATH, text("two-rings"), { mode: 0o644 });
    await applyConfig(host, { ...wanted, replacesForeign: true });
    assert.equal(await read(host, `${CONF_PATH}.before-quorate`), text("names-as-addresses"), "the first one stays");
    assert.equal(await read(host, `${CONF_PATH}.before-quorate-2`), text("two-rings"));
  });

  test("is not replaced while corosync runs, even with the user's consent", async () => {
    using host = await hostWith(text("names-as-addresses"), "running");
    const refused = { reason: "OtherCluster", message: /its corosync still runs: stop it/ };
    await assert.rejects(applyConfig(host, { ...wanted, replacesForeign: true, allowedWhen: "Override" }), refused);
    assert.deepEqual(folderOf(host), ["authkey", "corosync.conf"]);
  });

  /** What the recorded corosync runs. */
  const running = `totem {
  cluster_name: ring
  config_version: 4
  crypto_cipher: aes256
  crypto_hash: sha256
}
nodelist {
${[1, 2].map((n) => `  node {\n    name: n${n}\n    nodeid: ${n}\n    ring0_addr: 10.9.0.${n}\n    ring1_addr: 10.9.1.${n}\n  }\n`).join("")}  node {
    nodeid: 10
  }
}
`;
  const next = { ...wanted, conf: sampleConf(5), version: 5, authkey: THEIR_KEY };

  test("is continued, while it runs, by a cluster of its name and its key", async () => {
    using host = await hostWith(running, "running");
    const loaded = CMAP.replace("config_version (u64) = 4\ntotem.crypto", "config_version (u64) = 5\ntotem.crypto");
    host.on(["corosync-cmapctl"], loaded);
    const older = { ...next, conf: sampleConf(4), version: 4 };
    await assert.rejects(applyConfig(host, older), { reason: "ConfigVersionNotNewer" });
    assert.deepEqual(await applyConfig(host, next), { outcome: "Loaded", version: 5 });
    assert.equal(await read(host, `${CONF_PATH}.before-quorate`), running);
    using other = await hostWith(text("names-as-addresses"));
    await assert.rejects(applyConfig(other, next), { reason: "OtherCluster" });
  });

  test("is not continued where corosync runs with other settings than the file has", async () => {
    for (const edited of [running.replace("aes256", "aes128"), running.replace("10.9.0.2", "10.9.0.3")]) {
      using host = await hostWith(edited, "running");
      host.on(["corosync-cmapctl"], CMAP);
      await assert.rejects(applyConfig(host, next), { reason: "OtherCluster", message: /than its file has/ });
      assert.deepEqual(folderOf(host), ["authkey", "corosync.conf"]);
    }
  });
});

test("a host that was in no cluster gets its first configuration, and its previous key is preserved", async () => {
  for (const conf of [undefined, ...EMPTY.map(text), "\0".repeat(700)]) {
    using host = await hostWith(conf);
    assert.deepEqual(await applyConfig(host, wanted), { outcome: "Written", version: 1 });
    assert.deepEqual(await host.readFile(AUTHKEY_PATH), OUR_KEY);
    assert.deepEqual(await host.readFile(`${AUTHKEY_PATH}.before-quorate`), THEIR_KEY);
  }
});

test("a file of Quorate that was damaged is rewritten, but the key of a member is not replaced", async () => {
  using host = await hostWith(sampleConf(1).slice(0, 300));
  await assert.rejects(applyConfig(host, wanted), { reason: "AuthKeyInUse" });
  await applyConfig(host, { ...wanted, authkey: THEIR_KEY });
  assert.equal(await read(host, CONF_PATH), sampleConf(1));
});
