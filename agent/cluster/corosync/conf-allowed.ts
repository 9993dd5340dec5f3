import { isIP } from "node:net";
import { TUNABLE } from "../../../lib/corosync/conf/index.ts";
import { QuorateError } from "../../../lib/errors.ts";

/** What a section of corosync.conf may contain: its settings, its subsections, and its required entries. */
interface Shape {
  readonly values: Readonly<Record<string, (text: string) => boolean>>;
  readonly sections?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
  /** Whether the section may appear more than once in corosync.conf. */
  readonly repeats?: true;
}

/** Maximum line length. Corosync reads at most 511 bytes of a line, and would parse the rest as a new line. */
const LINE_LIMIT = 256;
/** Maximum size of corosync.conf, enough for more than 100 nodes with 8 links. */
const TEXT_LIMIT = 256 * 1024;

const is =
  (...texts: string[]) =>
  (text: string) =>
    texts.includes(text);
const number = (text: string) => /^(0|[1-9]\d{0,9})$/.test(text);
const isToken = (text: string) => /^[A-Za-z0-9]([A-Za-z0-9._-]{0,251}[A-Za-z0-9])?$/.test(text);
const address = (text: string) => isIP(text) !== 0 && !text.includes("%");

const RINGS = Object.fromEntries([0, 1, 2, 3, 4, 5, 6, 7].map((link) => [`ring${link}_addr`, address]));

/**
 * The allowlist for corosync.conf: only settings that the membership controller writes, so that write access to the
 * ConfigMap does not give control of a host. Other settings can run programs (`heuristics`), write files (`logfile`),
 * admit local users (`uidgid`), disable encryption or make both halves of a split pair quorate (`two_node`).
 */
const ROOT: Shape = {
  values: {},
  required: ["totem", "nodelist", "quorum"],
  sections: {
    totem: {
      values: {
        version: is("2"),
        cluster_name: isToken,
        config_version: number,
        transport: is("knet"),
        link_mode: is("passive"),
        crypto_cipher: is("aes256", "aes192", "aes128"),
        crypto_hash: is("sha256", "sha384", "sha512"),
        token: number,
        token_coefficient: number,
        ...TUNABLE.totem,
      },
      required: ["transport", "crypto_cipher", "crypto_hash"],
      sections: {
        interface: {
          values: {
            linknumber: (text) => /^[0-7]$/.test(text),
            knet_link_priority: (text) => number(text) && Number(text) <= 255,
            knet_ping_interval: number,
            knet_ping_timeout: number,
            knet_ping_precision: number,
            mcastport: (text) => /^54(0[5-9]|1[0-2])$/.test(text),
          },
          required: ["linknumber"],
          repeats: true,
        },
      },
    },
    nodelist: {
      values: {},
      sections: {
        node: {
          values: { name: isToken, nodeid: number, quorum_votes: number, ...RINGS },
          required: ["name", "nodeid"],
          repeats: true,
        },
      },
    },
    quorum: {
      values: { provider: is("corosync_votequorum"), expected_votes: number },
      required: ["provider"],
      sections: {
        device: {
          values: { model: is("net"), votes: number, timeout: number, sync_timeout: number },
          required: ["model", "net"],
          sections: {
            net: {
              values: {
                host: (text) => isToken(text) || address(text),
                port: (text) => number(text) && Number(text) >= 1 && Number(text) <= 65535,
                tls: is("required"),
                algorithm: is("ffsplit", "lms"),
                tie_breaker: (text) => text === "lowest" || text === "highest" || number(text),
              },
              required: ["host", "tls", "algorithm"],
            },
          },
        },
      },
    },
    logging: {
      values: { to_stderr: is("no"), to_logfile: is("no"), to_syslog: is("yes"), debug: is("off"), ...TUNABLE.logging },
    },
    system: { values: { sched_rr: is("no"), ...TUNABLE.system } },
  },
};

/**
 * Accepts only a corosync.conf that the controllers could have written. Other settings could run programs as root.
 * @throws QuorateError ConfigInvalid, naming line and key
 */
export function requireAllowedConf(text: string): void {
  if (text.length > TEXT_LIMIT) throw refused(`it has ${text.length} characters, more than ${TEXT_LIMIT}`);
  const open: { name: string; shape: Shape; seen: Set<string> }[] = [{ name: "", shape: ROOT, seen: new Set() }];
  for (const [index, line] of text.split("\n").entries()) {
    const at = `line ${index + 1}`;
    const current = open.at(-1);
    if (current === undefined) throw refused(`${at} closes a section that was not opened`);
    if (line.length > LINE_LIMIT) throw refused(`${at} has ${line.length} characters, more than ${LINE_LIMIT}`);
    if (line === "" || /^# [ -~]*$/.test(line)) continue;
    const path = (key: string) => [...open.slice(1).map(({ name }) => name), key].join(".");
    const [, begins] = /^ *([a-z_]+) \{$/.exec(line) ?? [];
    const [, key, value] = /^ *([a-z0-9_]+): ([ -~]+)$/.exec(line) ?? [];
    if (begins !== undefined) {
      const shape = own(current.shape.sections, begins);
      if (shape === undefined) throw refused(`${at}: section ${path(begins)} is not one that Quorate writes`);
      if (current.seen.has(begins) && shape.repeats !== true)
        throw refused(`${at}: section ${path(begins)} occurs twice`);
      current.seen.add(begins);
      open.push({ name: begins, shape, seen: new Set() });
    } else if (/^ *\}$/.test(line) && open.length > 1) {
      requireWhole(current.shape, current.seen, `${at}: section ${path("")}`.replace(/\.$/, ""));
      open.pop();
    } else if (key !== undefined && value !== undefined) {
      const fits = own(current.shape.values, key);
      if (fits === undefined) throw refused(`${at}: ${path(key)} is not a setting that Quorate writes`);
      if (current.seen.has(key)) throw refused(`${at}: ${path(key)} occurs twice`);
      if (!fits(value)) throw refused(`${at}: ${path(key)} is ${JSON.stringify(value)}, which Quorate never writes`);
      current.seen.add(key);
    } else {
      throw refused(`${at} is neither a section nor a setting: ${JSON.stringify(line.trim().slice(0, 80))}`);
    }
  }
  const [root, left] = open;
  if (root === undefined || left !== undefined) throw refused(`section ${left?.name} is not closed`);
  requireWhole(root.shape, root.seen, "it");
}

function requireWhole({ required = [] }: Shape, seen: ReadonlySet<string>, what: string): void {
  const missing = required.find((key) => !seen.has(key));
  if (missing !== undefined) throw refused(`${what} lacks ${missing}`);
}

/** Reads an own property, so that a corosync.conf key such as `constructor` cannot match `Object.prototype`. */
function own<T>(of: Readonly<Record<string, T>> | undefined, key: string): T | undefined {
  return of !== undefined && Object.hasOwn(of, key) ? of[key] : undefined;
}

function refused(what: string): QuorateError {
  return new QuorateError(
    "ConfigInvalid",
    `corosync.conf is not written: ${what}. Only what the membership controller writes is taken; find out who else writes the ConfigMap, delete it, and it is recreated`,
  );
}
