import * as fc from "fast-check";
import { type Entry, type Section, writeConf } from "../index.ts";

/** Names that corosync knows, names that it does not know, and odd ones. */
const KEYS = {
  totem: ["version", "cluster_name", "config_version", "token", "transport", "secauth"],
  interface: [
    "linknumber",
    "ringnumber",
    "bindnetaddr",
    "mcastport",
    "ttl",
    "knet_link_priority",
    "knet_ping_interval",
  ],
  node: ["name", "nodeid", "quorum_votes", "ring0_addr", "ring1_addr"],
  quorum: ["provider", "expected_votes", "two_node", "wait_for_all"],
  device: ["model", "votes", "timeout", "master_wins"],
  logger_subsys: ["subsys", "debug", "subsys"],
  logging_daemon: ["name", "subsys", "debug", "name"],
  member: ["memberaddr"],
  resources: ["watchdog_timeout", "poll_period"],
  odd: ["x-y", "a/b", "two words", "c:d", "é", "ab", "compatibility", "constructor"],
} as const;

const value = fc.oneof(
  { weight: 20, arbitrary: fc.constantFrom("0", "1", "2", "7", "40") },
  fc.constantFrom("", "-1", "+5", "007", "70000", "4294967296", "ipv4", "a: b", ":x", "}", "x # no comment", "ü", "4x"),
  fc.integer({ min: 1, max: 520 }).map((length) => "v".repeat(length)),
);

function settings(of: keyof typeof KEYS): fc.Arbitrary<Entry> {
  const key = fc.oneof({ weight: 50, arbitrary: fc.constantFrom(...KEYS[of]) }, fc.constantFrom(...KEYS.odd));
  return fc.record({ key, value });
}

function section(name: string, of: keyof typeof KEYS, ...within: fc.Arbitrary<Entry>[]): fc.Arbitrary<Section> {
  const entry = fc.oneof({ weight: 4, arbitrary: settings(of) }, ...within);
  return fc.record({ name: fc.constant(name), entries: fc.array(entry, { maxLength: 6 }) });
}

const word = fc.constantFrom<Entry>(
  { key: "crypto_cipher", value: "aes256" },
  { key: "crypto_hash", value: "sha1" },
  { key: "ip_version", value: "ipv4-6" },
  { key: "crypto_cipher", value: "rot13" },
);
const unknown = section("amf", "odd", section("inner", "odd"));

/** Generates plausible corosync.conf entries, some of which corosync rejects. */
export const someEntries: fc.Arbitrary<Entry[]> = fc.array(
  fc.oneof(
    {
      weight: 4,
      arbitrary: section("totem", "totem", word, section("interface", "interface", section("member", "member"))),
    },
    { weight: 4, arbitrary: section("nodelist", "odd", section("node", "node"), section("node", "node")) },
    { weight: 3, arbitrary: section("quorum", "quorum", section("device", "device", section("net", "odd"))) },
    section("logging", "odd", section("logger_subsys", "logger_subsys"), section("logging_daemon", "logging_daemon")),
    // Use only numeric ids, because user names would have to exist on the host.
    fc.record({
      name: fc.constant("uidgid"),
      entries: fc.array(fc.record({ key: fc.constantFrom("uid", "gid", "ids"), value: fc.constantFrom("0", "1000") }), {
        maxLength: 2,
      }),
    }),
    section("resources", "resources", section("system", "resources", section("memory_used", "resources"))),
    unknown,
    settings("odd"),
  ),
  { maxLength: 5 },
);

const strayLine = fc.constantFrom(
  "",
  "  # a comment: {",
  "\t",
  "}",
  "} ",
  "}}",
  "{",
  "word",
  "a { b",
  ": {",
  ": b",
  "::",
  "x {}",
);
const layout = fc.constantFrom<(line: string) => string>(
  (line) => line,
  (line) => line,
  (line) => line,
  (line) => `\t ${line} \t`,
  (line) => `${line}\r`,
  (line) => line.replace(": ", ":"),
  (line) => line.replace(": ", " :\t "),
  (line) => line.replace(" {", "{"),
);

/** Generates corosync.conf texts with varied whitespace, stray lines and missing final newlines. */
export const someTexts: fc.Arbitrary<string> = fc
  .tuple(
    someEntries.map(writeConf),
    fc.iterator(layout, { minLength: Number.POSITIVE_INFINITY }),
    fc.option(fc.tuple(fc.nat(40), strayLine), { freq: 3 }),
    fc.boolean(),
  )
  .map(([text, layouts, stray, isComplete]) => {
    const lines = text
      .split("\n")
      .slice(0, -1)
      .map((line) => layouts.next().value?.(line));
    if (stray !== null) lines.splice(stray[0], 0, stray[1]);
    return `${lines.join("\n")}${isComplete ? "\n" : ""}`;
  });
