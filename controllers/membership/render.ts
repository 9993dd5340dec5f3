import { isIP } from "node:net";
import { TUNABLE, WRITTEN_BY_QUORATE } from "../../lib/corosync/conf/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { QDEVICE_SYNC_TIMEOUT_MS, QDEVICE_TIMEOUT_MS } from "../ha/step/index.ts";
import type { ConfigNode, ConfigQDevice, CorosyncConfig } from "./corosync-config.ts";

/** The UDP port of corosync's link 0. Link n uses this port plus n. */
export const FIRST_LINK_PORT = 5405;

/**
 * A knet link is up after two ping replies. Corosync's default interval, a quarter of the token timeout or more, is too
 * long: a corosync restarted by a package update must rejoin before its host's watchdog expires.
 */
const PING_INTERVAL_MS = 300;
/**
 * Corosync ignores ping replies slower than this, so the keeper can take a counted reply as proof of recent contact.
 */
const PING_TIMEOUT_MS = 1000;
/**
 * The value of `knet_ping_precision`. Corosync counts ping replies only up to it, and the keeper needs each counted.
 */
const UNLIMITED_ANSWERS = 1_000_000_000;

/**
 * Renders corosync.conf. The output is deterministic, so that nodes can compare their files byte by byte.
 *
 * `two_node` is never written: both halves of a partitioned pair would briefly be quorate at startup, and fence each
 * other. Two nodes without a QDevice lose quorum when one fails, as the condition TopologySound warns.
 *
 * Agents refuse unknown settings, so a new one must be in `agent/cluster/corosync/conf-allowed.ts` one release earlier.
 * @throws QuorateError of class bug for a value that would be parsed differently; callers validate first
 */
export function renderCorosync(config: CorosyncConfig, version: number): string {
  const totem: Item[] = [
    ["version", 2],
    ["cluster_name", checkedToken(config.clusterName)],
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
  const former = (config.formerNodes ?? []).map(
    ({ name, nodeId }) => `# Former node: ${nodeId} ${checkedToken(name)}\n`,
  );
  return `${WRITTEN_BY_QUORATE}\n${former.join("")}${block(sections, "")}`;
}

type Item = readonly [key: string, value: string | number | readonly Item[]];

function tuned(section: keyof typeof TUNABLE, { tuning = {} }: CorosyncConfig): Item[] {
  return Object.keys(TUNABLE[section]).flatMap((key): Item[] => {
    const value = tuning[`${section}.${key}`];
    return value === undefined ? [] : [[key, checkedToken(value)]];
  });
}

function nodeItems({ name, nodeId, votes, addresses }: ConfigNode): Item[] {
  return [
    ["name", checkedToken(name)],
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
        ["host", isIP(host) === 0 ? checkedToken(host) : host],
        ["port", port],
        // Unlike `on`, `required` never falls back to a plaintext connection to corosync-qnetd.
        ["tls", "required"],
        ["algorithm", algorithm],
        ...(algorithm === "ffsplit" ? [["tie_breaker", checkedToken(tieBreaker)] as const] : []),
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

/** Validates a name or keyword for corosync.conf, rejecting any character that could end a line or a section. */
function checkedToken(text: string): string {
  if (!/^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$/.test(text)) throw unfit(JSON.stringify(text));
  return text;
}

function unfit(what: string): QuorateError {
  return new QuorateError("UnfitConfig", `corosync.conf cannot hold ${what}`);
}
