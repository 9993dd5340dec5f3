import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type CorosyncConfig, renderCorosync } from "../../../controllers/membership/index.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { CommandError } from "../../host/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { requireAllowedConf } from "./conf-allowed.ts";
import { applyConfig, CONF_PATH } from "./config-file.ts";
import { sampleConf } from "./testing/recorded.ts";

const good = sampleConf(7);

describe("accepts what the membership controller writes", () => {
  const name = fc.stringMatching(/^[a-z0-9]([-a-z0-9.]{0,40}[a-z0-9])?$/);
  const address = fc.oneof(fc.ipV4(), fc.ipV6());
  const links = fc.uniqueArray(fc.integer({ min: 0, max: 7 }), { minLength: 1, maxLength: 8 });
  const config: fc.Arbitrary<CorosyncConfig> = links.chain((numbers) =>
    fc.record(
      {
        clusterName: name,
        cipher: fc.constantFrom("aes256", "aes192", "aes128"),
        hash: fc.constantFrom("sha256", "sha384", "sha512"),
        tokenMilliseconds: fc.integer({ min: 30, max: 600_000 }),
        tokenCoefficientMilliseconds: fc.nat(60_000),
        realtime: fc.boolean(),
        links: fc
          .constant(numbers)
          .chain((all) => fc.tuple(...all.map((number) => fc.nat(255).map((priority) => ({ number, priority }))))),
        nodes: fc.array(
          fc.record({
            name,
            nodeId: fc.integer({ min: 1, max: 2 ** 31 }),
            votes: fc.nat(255),
            addresses: fc.tuple(...numbers.map((link) => address.map((text) => ({ link, address: text })))),
          }),
          { minLength: 1, maxLength: 50 },
        ),
        expectedVotes: fc.nat(10_000),
        qdevice: fc.record({
          host: fc.oneof(name, address),
          port: fc.integer({ min: 1, max: 65535 }),
          algorithm: fc.constantFrom("ffsplit", "lms"),
          tieBreaker: fc.constantFrom("lowest", "highest", "7"),
          votes: fc.nat(100),
        }),
      },
      {
        requiredKeys: [
          ...(["clusterName", "cipher", "hash", "tokenMilliseconds", "tokenCoefficientMilliseconds"] as const),
          ...(["realtime", "links", "nodes"] as const),
        ],
      },
    ),
  );

  test("for any cluster", () =>
    fc.assert(
      fc.property(config, fc.integer({ min: 1, max: 2 ** 31 }), (desired, version) =>
        requireAllowedConf(renderCorosync(desired, version)),
      ),
      { numRuns: 300 },
    ));

  test("for 100 nodes with 8 links", async () => {
    const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
    const [large] = await fc.sample(config, { numRuns: 1, seed: 1 });
    assert.ok(large);
    const addresses = numbers.map((link) => ({ link, address: "fd00:1234:5678:9abc:def0:1234:5678:9abc" }));
    const nodes = Array.from({ length: 100 }, (_, i) => ({
      name: `${"n".repeat(60)}.${i}`,
      nodeId: i + 1,
      votes: 1,
      addresses,
    }));
    requireAllowedConf(renderCorosync({ ...large, nodes }, 1));
  });
});

describe("rejects anything else, with the cause and location", () => {
  const refused = (text: string, message: RegExp) =>
    assert.throws(() => requireAllowedConf(text), { reason: "ConfigInvalid", message }, text);
  const within = (section: string, lines: string) => good.replace(`${section} {\n`, `${section} {\n${lines}\n`);

  test("settings and sections that give corosync access to its host", () => {
    refused(`${good}logging {\n  logfile: /etc/cron.d/x\n}\n`, /line 36: logging.logfile is not a setting/);
    refused(`${good}logging {\n  to_logfile: yes\n}\n`, /line 36: logging.to_logfile is "yes"/);
    refused(`${good}uidgid {\n  uid: 1000\n}\n`, /line 35: section uidgid is not one/);
    const heuristics = "  device {\n    model: net\n    heuristics {\n      exec_x: x\n    }\n  }";
    refused(within("quorum", heuristics), /section quorum.device.heuristics is not one/);
    refused(within("totem", "  keyfile: x"), /line 3: totem.keyfile is not a setting/);
    refused(within("totem", "  crypto_model: x"), /totem.crypto_model/);
    refused(`${good}resources {\n}\n`, /section resources/);
    refused(`${good}system {\n  state_dir: x\n}\n`, /system.state_dir/);
    refused(`${good}constructor {\n}\n`, /section constructor/);
  });

  test("settings that leave the ring unprotected or allow two quorate partitions", () => {
    for (const key of ["two_node", "wait_for_all", "auto_tie_breaker", "last_man_standing", "allow_downscale"])
      refused(within("quorum", `  ${key}: 1`), new RegExp(`quorum.${key} is not a setting`));
    refused(good.replace("crypto_cipher: aes256", "crypto_cipher: none"), /line 7: totem.crypto_cipher is "none"/);
    refused(good.replace("  crypto_hash: sha256\n", ""), /section totem lacks crypto_hash/);
    refused(good.replace("transport: knet", "transport: udpu"), /totem.transport is "udpu"/);
    const device = (tls: string) =>
      `  device {\n    model: net\n    net {\n      host: q\n${tls}      algorithm: lms\n    }\n  }`;
    requireAllowedConf(within("quorum", device("      tls: required\n")));
    refused(within("quorum", device("      tls: on\n")), /quorum.device.net.tls is "on"/);
    refused(within("quorum", device("")), /section quorum.device.net lacks tls/);
    refused(good.replace("10.9.0.2", "evil.example.org"), /nodelist.node.ring0_addr is "evil/);
  });

  test("text that another parser could read differently", () => {
    refused(within("totem", "  version: 2"), /line 4: totem.version occurs twice/);
    refused(`${good}totem {\n}\n`, /section totem occurs twice/);
    refused(`# ${" ".repeat(592)}uidgid {\n${good}`, /line 1 has 602 characters/);
    for (const line of ["uidgid{", "\tversion: 2", "  version:2", "#x", "a"])
      refused(within("totem", line), /line 3 is neither/);
    for (const odd of [" {", " }", "#", " "])
      refused(good.replace("cluster_name: ring", `cluster_name: ring${odd}`), /line 4: totem.cluster_name is "ring/);
    for (const odd of ["\r", "\0", "\u0085", "\u2028"])
      refused(good.replace("cluster_name: ring", `cluster_name: ring${odd}`), /line 4 is neither/);
    refused(`${good}}\n`, /line 35 is neither/);
    refused("\n".repeat(300_000), /300000 characters/);
  });
});

test("a host writes nothing of such a configuration", async () => {
  using host = new FakeHost();
  host.on(["corosync-quorumtool"], new CommandError("CommandFailed", "none", { stdout: "", stderr: "" }));
  host.on([], "");
  const wanted = { conf: `${good}uidgid {\n  uid: 1000\n}\n`, version: 7, nodeId: 1, allowedWhen: "Override" } as const;
  await assert.rejects(applyConfig(host, wanted), { reason: "ConfigInvalid", message: /uidgid/ });
  assert.equal(await host.readFile(CONF_PATH), undefined);
});
