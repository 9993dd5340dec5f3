/** A host with many guests is cut off: how long until the last one runs elsewhere, with Quorate and with Pacemaker. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, labUp, waitFor } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { PACEMAKER_PACKAGES, startPacemaker } from "./pacemaker-hosts.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const LOST = "n1";
const FOLDER = "many";
const PATIENCE_MS = 300_000;
/** Time for the hosts to finish reporting the initial starts. */
const SETTLE_MS = 15_000;

/** Each instance holds a lock that all hosts see, and writes the name of its host. A second instance leaves a mark. */
const UNIT = `[Service]
ExecStart=/bin/sh -c 'cd /srv/shared/${FOLDER}; exec 9>>%i; flock -n 9 || { touch twice; exit 1; }; echo %H >%i; exec sleep infinity'
`;

interface Contender {
  readonly name: string;
  readonly lab: Partial<Parameters<typeof labUp>[0]>;
  /** Forms the cluster, and has it start these instances of the unit on the host that will be lost. */
  readonly install: (lab: Lab, instances: readonly string[]) => Promise<void>;
}

const progress = (line: string) => process.stderr.write(`    ${line}\n`);

/** @param options.timings of the Cluster's spec */
export async function failoverOfMany(options: { guests: number; timings: object }): Promise<void> {
  const instances = Array.from({ length: options.guests }, (_, i) => `g${i + 1}`);
  const rows: string[][] = [];
  for (const contender of [quorate(options.timings), PACEMAKER]) {
    const times = await measure(contender, instances);
    const [first, last] = [Math.min(...times), Math.max(...times)];
    const row = [contender.name, ...[first, median(times), last, last - first].map((seconds) => number(seconds))];
    progress(row.join(" "));
    rows.push(row);
  }
  printTable(
    `failover-many: seconds from the cut of a host with ${options.guests} services until they run on the two others; ${machine()}`,
    ["system", "first", "p50", "last", "first to last"],
    rows,
  );
}

function quorate(timings: object): Contender {
  const install: Contender["install"] = async (lab, instances) => {
    const installed = await Installed.install(lab, { progress });
    await installed.applyCluster(timings);
    await installed.untilQuorate(PATIENCE_MS);
    const spec = { initialNodeName: LOST, resources: { memory: "16Mi" } };
    await installed.apply(
      ...instances.flatMap((name) => [
        { kind: "Guest", metadata: { name }, spec: { ...spec, service: { unit: `many@${name}.service` } } },
        { kind: "HAResource", metadata: { name }, spec: { state: "Started" } },
      ]),
    );
  };
  return { name: "Quorate", lab: {}, install };
}

const PACEMAKER: Contender = {
  name: "Pacemaker and SBD",
  lab: { agent: "SystemdUnit", packages: PACEMAKER_PACKAGES, debian: 12 },
  install: (lab, instances) => startPacemaker(lab, Object.fromEntries(instances.map((id) => [id, `many@${id}`])), LOST),
};

/** @returns for each instance, the seconds until it ran elsewhere. @throws Error when one ran twice */
async function measure(contender: Contender, instances: readonly string[]): Promise<number[]> {
  const onReset = { reboot: false, delaySeconds: 0 };
  const lab = await labUp({ hosts: 3, name: "many", onReset, progress, ...contender.lab });
  try {
    const file = (name: string) => join(lab.shared, FOLDER, name);
    const hostOf = (name: string) => (existsSync(file(name)) ? readFileSync(file(name), "utf8").trim() : "");
    mkdirSync(file(""));
    for (const host of lab.hosts) await host.run("tee", ["/etc/systemd/system/many@.service"], { input: UNIT });
    await contender.install(lab, instances);
    await waitFor(() => instances.every((name) => hostOf(name) === LOST), PATIENCE_MS, `all to run on ${LOST}`);
    await systemClock.sleep(SETTLE_MS);

    const began = systemClock.elapsedMs();
    await lab.host(LOST).cut();
    const times = new Map<string, number>();
    const haveMoved = () => {
      for (const name of instances)
        if (!times.has(name) && !["", LOST].includes(hostOf(name)))
          times.set(name, (systemClock.elapsedMs() - began) / 1000);
      return times.size === instances.length || existsSync(file("twice"));
    };
    await waitFor(haveMoved, PATIENCE_MS, "all to run elsewhere", { intervalMs: 100 });
    if (existsSync(file("twice"))) throw new Error(`${contender.name}: a service ran twice`);
    return [...times.values()];
  } finally {
    await lab.down();
  }
}
