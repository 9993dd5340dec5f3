/**
 * One side of the network checks, for tests in namespaces. `prober.ts PATHS NODES` prints one line of JSON per poll,
 * until its standard input closes.
 */
import { systemClock } from "../../../../lib/clock.ts";
import { localHost } from "../../../host/index.ts";
import { networkChecks } from "../network-checks.ts";
import type { Path } from "../paths.ts";
import { Probes } from "../probes.ts";

const POLL_MS = 250;

const [paths = "[]", nodes = "3"] = process.argv.slice(2);
const host = localHost();
const probes = new Probes(systemClock, (ends) => host.openPort(ends));
setInterval(() => {
  const contacts = probes.exchange(JSON.parse(paths) as Path[]);
  process.stdout.write(`${JSON.stringify(networkChecks(contacts, Number(nodes), systemClock.elapsedMs()))}\n`);
}, POLL_MS);
process.stdin.on("end", () => process.exit()).resume();
