import { isIP } from "node:net";
import { TUNABLE, WRITTEN_BY_QUORATE } from "../../corosync/conf/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { QDEVICE_SYNC_TIMEOUT_MS, QDEVICE_TIMEOUT_MS } from "../ha/step/index.ts";
import type { ConfigNode, ConfigQDevice, CorosyncConfig } from "./corosync-config.ts";

/** The first port of knet; link n uses this + n. */
export const FIRST_LINK_PORT = 5405;

/**
 * A link is up after two answers to pings. corosync's own interval is a quarter of the token's time-out or more, and a
 * corosync that starts again (an update of its packages) has to be among the others before the watchdog of its host
 * ends.
 */
const PING_INTERVAL_MS = 300;
/**
 * Later answers show nothing: the keeper counts the answers that come in time, to know whether the others hear this
 * host.
 */
const PING_TIMEOUT_MS = 1000;
/** Corosync counts answers up to this number. The keeper uses the count only if it does not end. */
const UNLIMITED_ANSWERS = 1_000_000_000;

/**
 * The text of corosync.conf. Of equal content and version it is equal to the byte, so that nodes can compare it.
 *
 * `two_node` is never written: with it both halves of a cut pair would be quorate for a moment at their start, and each
 * would fence the other. Two nodes without a QDevice stop when one is lost, and say so (condition TopologySound).
 *
 * Agents refuse settings that they do not know. So a new setting must be in `agent/corosync/conf-allowed.ts` one
 * release earlier.
 * @throws QuorateError class bug for content that would not read back as what it says; it is checked before.
 */
export function renderCorosync(config: CorosyncConfig, version: number): string {
  const totem: Item[] = [
    ["version", 2],
    ["cluster_name", word(config.clusterName)],
    ["config_version", version],
    ["transport", "knet"],
    ["link_mode", "passive"],
    ["crypto_cipher", config.cipher],
    ["crypto_hash", config.hash],
    ["token", config.tokenMilliseconds],
    ["token_coefficient", config.tokenCoefficientMilliseconds],
    ...tuned("totem", config),
    ...config.links.map(
      ({ number, priority }): Item => [
        "interface",
        [
          ["linknumber", number],
          ["knet_link_priority", priority],
          ["knet_ping_interval", PING_INTERVAL_MS],
          ["knet_ping_timeout", PING_TIMEOUT_MS],
          ["knet_ping_precision", UNLIMITED_ANSWERS],
          ["mcastport", FIRST_LINK_PORT + number],
        ],
      ],
    ),
  ];
  const quorum: Item[] = [["provider", "corosync_votequorum"]];
  if (config.expectedVotes !== undefined) quorum.push(["expected_votes", config.expectedVotes]);
  if (config.qdevice !== undefined) quorum.push(["device", device(config.qdevice)]);
  const sections: Item[] = [
    ["totem", totem],
    ["nodelist", config.nodes.map((node): Item => ["node", nodeItems(node)])],
    ["quorum", quorum],
    [
      "logging",
      [["to_stderr", "no"], ["to_logfile", "no"], ["to_syslog", "yes"], ["debug", "off"], ...tuned("logging", config)],
    ],
  ];
  const system = [...(config.realtime ? [] : [["sched_rr", "no"] as const]), ...tuned("system", config)];
  if (system.length > 0) sections.push(["system", system]);
  const former = (config.formerNodes ?? []).map(({ name, nodeId }) => `# Former node: ${nodeId} ${word(name)}\n`);
  return `${WRITTEN_BY_QUORATE}\n${former.join("")}${block(sections, "")}`;
}

type Item = readonly [key: string, value: string | number | readonly Item[]];

function tuned(section: keyof typeof TUNABLE, { tuning = {} }: CorosyncConfig): Item[] {
  return Object.keys(TUNABLE[section]).flatMap((key): Item[] => {
    const value = tuning[`${section}.${key}`];
    return value === undefined ? [] : [[key, word(value)]];
  });
}

function nodeItems({ name, nodeId, votes, addresses }: ConfigNode): Item[] {
  return [
    ["name", word(name)],
    ["nodeid", nodeId],
    ["quorum_votes", votes],
    ...addresses.map(({ link, address }): Item => {
      if (isIP(address) === 0) throw unfit(`address ${JSON.stringify(address)} of node ${name}`);
      return [`ring${link}_addr`, address];
    }),
  ];
}

function device({ host, port, algorithm, tieBreaker, votes }: ConfigQDevice): Item[] {
  return [
    ["model", "net"],
    ["votes", votes],
    ["timeout", QDEVICE_TIMEOUT_MS],
    ["sync_timeout", QDEVICE_SYNC_TIMEOUT_MS],
    [
      "net",
      [
        ["host", isIP(host) === 0 ? word(host) : host],
        ["port", port],
        // `required`: votes are always encrypted, without a silent fall-back.
        ["tls", "required"],
        ["algorithm", algorithm],
        ...(algorithm === "ffsplit" ? [["tie_breaker", word(tieBreaker)] as const] : []),
      ],
    ],
  ];
}

function block(items: readonly Item[], indent: string): string {
  return items
    .map(([key, value]) => {
      if (typeof value === "string") return `${indent}${key}: ${value}\n`;
      if (typeof value === "number") {
        if (!Number.isSafeInteger(value) || value < 0) throw unfit(`${key} ${value}`);
        return `${indent}${key}: ${value}\n`;
      }
      return `${indent}${key} {\n${block(value, `${indent}  `)}${indent}}\n`;
    })
    .join("");
}

/** Host, node and cluster names, and words: nothing that could end a line or a section. */
function word(text: string): string {
  if (!/^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$/.test(text)) throw unfit(JSON.stringify(text));
  return text;
}

function unfit(what: string): QuorateError {
  return new QuorateError("UnfitConfig", `corosync.conf cannot hold ${what}`);
}
