import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { CONF_PATH } from "../../../agent/cluster/corosync/config-file.ts";
import { makeRing, ringUnavailable, until } from "../../../agent/cluster/corosync/testing/ring.ts";
import { LONG, sized } from "../../testing/long.ts";
import { fc } from "../../testing/properties.ts";
import { readConf, writeConf } from "./index.ts";
import { someTexts } from "./testing/generated.ts";

const absent =
  spawnSync("corosync", ["-v"]).error !== undefined && "SKIPPED: there is no corosync here (apt-get install corosync)";

const folder = mkdtempSync(join(tmpdir(), "quorate-conf-"));
after(() => rmSync(folder, { recursive: true }));

/**
 * The line at which corosync's parser refuses a text, "crash" if it ends there, or "taken". What corosync checks later
 * depends on its host: whether that is one of the nodes, whether names resolve, whether there is a key.
 */
function corosyncSays(text: string): string {
  const file = join(folder, "corosync.conf");
  writeFileSync(file, text);
  const { stderr, signal } = spawnSync("corosync", ["-t", "-f", "-c", file], { timeout: 20_000, encoding: "utf8" });
  if (signal !== null) return "crash";
  const [, line] = /^parser error: [^:]+:(\d+): /m.exec(stderr) ?? [];
  return line === undefined ? "taken" : `line ${line}`;
}

function quorateSays(text: string): string {
  try {
    readConf(text);
    return "taken";
  } catch (error) {
    return (error as Error).message;
  }
}

/** How far a parser has read. */
const lineOf = (said: string) => Number(/^line (\d+)/.exec(said)?.[1] ?? Number.POSITIVE_INFINITY);

/**
 * Where corosync crashes, Quorate refuses the file at any line. After a section within a logger, corosync uses memory
 * that it has freed. Most often it crashes, but it may say anything about the later lines.
 */
function assertAgreement(text: string): boolean {
  const said = corosyncSays(text);
  const ours = quorateSays(text);
  if (said === "crash") assert.notEqual(ours, "taken");
  else if (ours.endsWith("with which corosync crashes")) assert.ok(lineOf(said) > lineOf(ours), `${said}; ${ours}`);
  else assert.equal(ours.split(":")[0], said);
  if (ours === "taken") assert.equal(corosyncSays(writeConf(readConf(text).entries)), "taken");
  return ours === "taken";
}

/** Corosync 3.1.7 takes the last key for the name of the subsystem. */
const USES_FREED_MEMORY = "logging {\n logger_subsys {\n: {\n subsys: 0\n }\n two words: 0\n}";

describe("against the parser of the installed corosync", { skip: absent }, () => {
  const files = join(import.meta.dirname, "testdata");
  for (const name of readdirSync(files).filter((name) => name.endsWith(".conf"))) {
    test(name, () => void assertAgreement(readFileSync(join(files, name), "utf8")));
  }

  test("both accept a text or reject it at the same line, and accepted texts stay valid when rewritten", async () => {
    const counts = { taken: 0, refused: 0 };
    await fc.assert(
      fc.property(someTexts, (text) => {
        counts[assertAgreement(text) ? "taken" : "refused"] += 1;
      }),
      { numRuns: LONG ? sized(1_000, 4_000) : 200, examples: [[USES_FREED_MEMORY]] },
    );
    assert.ok(counts.taken > 20 && counts.refused > 20, JSON.stringify(counts));
  });
});

/** Files as people write them, with which the first host of a ring starts. */
const RUNNING = {
  "of knet, with all that is odd but allowed": `compatibility: none
totem {
  version: 2
  cluster_name: odd
}
totem{
version:2
  config_version: 0012
  rrp_mode: none
  interface {
    linknumber: 1
    knet_link_priority: 5
    knet_ping_interval: 400
  }
  interface {
    linknumber: 0
    ttl: 1
    note: kept
  }
}
nodelist {
  node {
    ring0_addr: 10.9.0.1
    ring1_addr: 10.9.1.1
    nodeid: 17
    name: n1
    colour: red
  }
}
nodelist {
  node {
    quorum_votes: 2
  }
}
logging {
  to_syslog: no
  to_stderr: no
  logger_subsys {
    subsys: QUORUM
    debug: off
    debug: on
  }
  logging_daemon {
    name: corosync
    subsys: TOTEM
    debug: off
  }
}
quorum { 
  provider: corosync_votequorum
  device {
    votes: 0
  }
}
system {
  sched_rr: no
}
resources {
  watchdog_device: off
}
mine {
  own: # this is no comment
}`,
  "of udpu, with the key to nothing": `totem {
	version: 2
	transport: udpu
	secauth: off
	token: 1500
	interface {
		bindnetaddr: 10.9.0.1
		mcastport: 5433
		ringnumber: 0
	}
}
nodelist {
	node {
		ring0_addr: 10.9.0.1
	}
}
logging {
	to_stderr: no
}
system {
	sched_rr: no
}
`,
};

describe("against a corosync that runs", { skip: ringUnavailable() }, () => {
  /** What corosync made of a text, without what it adds while it runs. */
  async function cmapOf(text: string): Promise<Map<string, string>> {
    await using ring = await makeRing({ tokenMilliseconds: 1000 });
    const { host, start } = await ring.addNode();
    await host.writeFileAtomic(CONF_PATH, text, { mode: 0o644 });
    start();
    let output = "";
    await until("corosync answers", async () => {
      output = await host.run("corosync-cmapctl", [], { timeoutMs: 60_000 }).then(
        ({ stdout }) => stdout,
        () => "",
      );
      return output !== "";
    });
    const all = output.split("\n").flatMap((line): [string, string][] => {
      const [, key = "", value = ""] = /^(\S+) \(\w+\) = (.*)$/.exec(line) ?? [];
      return /^(|runtime\..*|internal_configuration\..*|config\..*|.*\.(current|state|last_updated))$/.test(key)
        ? []
        : [[key, value]];
    });
    return new Map(all);
  }

  for (const [name, text] of Object.entries(RUNNING)) {
    test(`${name}: it has the settings that were read, and the same after they were written again`, async () => {
      const { settings, entries } = readConf(text);
      const cmap = await cmapOf(text);
      const missing = [...settings].filter(([key, value]) => cmap.get(key) !== value);
      assert.deepEqual(missing, []);
      assert.deepEqual(await cmapOf(writeConf(entries)), cmap);
    });
  }
});
