/**
 * `make demo`: from nothing to the failover of a Debian that serves HTTP, on this machine, with the seconds each step
 * took. Leaves the lab up.
 *
 * usage: node e2e/demo.ts [--name NAME] [--hosts 3|2] [--sites 1|2] [--kernel shared|own] [--image-url URL]
 *
 * With two hosts, a third Kubernetes node is no host of the cluster: an outside vote comes from there.
 * With their own kernels, the hosts have OpenZFS and softdog, and `init` creates the cluster.
 * With two sites, it shows a planned promotion of a tiny machine instead.
 */
import { createHash } from "node:crypto";
import { existsSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { systemClock } from "../lib/clock.ts";
import { classify, QuorateError } from "../lib/errors.ts";
import {
  ensureDebianGuest,
  ensureHostPackages,
  findLab,
  kernelNamed,
  type LabHost,
  labUp,
  OWN_KERNEL_TIMINGS,
  run,
  type SiteNames,
  sitesDown,
  sitesUp,
  tearDown,
  waitFor,
} from "./lab/index.ts";
import { Installed } from "./lab/installed/index.ts";
import { ACCEPT, createGuest, GUEST, installSites, promote } from "./scenarios/two-sites.ts";
import { cacheFolder } from "./tools/index.ts";

/** Static, because a published image has no guest agent that would report it. */
const ADDRESS = "10.6.2.200";
const NOTES = `http://${ADDRESS}/`;
const PATIENCE_MS = 20 * 60_000;

const { values } = parseArgs({
  options: {
    name: { type: "string", default: "demo" },
    hosts: { type: "string", default: "3" },
    sites: { type: "string", default: "1" },
    kernel: { type: "string", default: "shared" },
    "image-url": { type: "string", default: "" },
  },
});
const { name, "image-url": imageUrl } = values;
const image = imageUrl === "" ? "debian-13" : "published";
const kernel = kernelNamed(values.kernel);
const isPair = values.hosts === "2";
const labs = values.sites === "2" ? ([`${name}-east`, `${name}-west`] as const) : ([name] as const);
const folder = isPair ? "examples/two-hosts" : "examples";
const began = systemClock.elapsedMs();
const steps: { what: string; seconds: number }[] = [];

function say(line: string): void {
  console.log(line);
}

async function step<T>(what: string, work: () => Promise<T>): Promise<T> {
  say(`\n--- ${what}`);
  const from = systemClock.elapsedMs();
  const result = await work();
  const seconds = (systemClock.elapsedMs() - from) / 1000;
  steps.push({ what, seconds });
  say(`    ${seconds.toFixed(1)} s`);
  return result;
}

function saySeconds(): void {
  say("seconds");
  for (const { what, seconds } of steps) say(`${seconds.toFixed(1).padStart(8)}  ${what}`);
  say(`${((systemClock.elapsedMs() - began) / 1000).toFixed(1).padStart(8)}  in all`);
}

const progress = (line: string) => say(`    ${line}`);

/** The lab reaches no network, so this machine fetches a published image, once. */
async function download(url: string): Promise<string> {
  const file = join(
    cacheFolder("lab-guests"),
    `published-${createHash("sha256").update(url).digest("hex").slice(0, 12)}`,
  );
  if (existsSync(file)) return file;
  progress(`downloading ${url}`);
  const curl = ["curl", "--fail", "--silent", "--show-error", "--location", "--output", `${file}.part`, "--url", url];
  await run(curl, { timeoutMs: 3_600_000 });
  renameSync(`${file}.part`, file);
  return file;
}

async function setUp(): Promise<Installed> {
  if (findLab(name) !== undefined) {
    say(`the lab "${name}" of an earlier demo is up: it is ended first`);
    await tearDown(name);
  }
  // Build the disk in parallel with the lab. The step that awaits it reports any failure.
  await ensureHostPackages(progress);
  const disk = imageUrl === "" ? ensureDebianGuest(progress).then((guest) => guest.disk) : download(imageUrl);
  disk.catch(() => undefined);
  const lab = await step("three hosts and a control plane (built and installed where missing)", () =>
    labUp({ hosts: 3, name, kernel, services: isPair, onReset: { reboot: false, delaySeconds: 0 }, progress }),
  );
  const installed = await step("build the image, helm install quorate charts/quorate", () =>
    Installed.install(lab, { progress, values: isPair ? ["qnetd.enabled=true"] : [] }),
  );
  await step(`the GuestImage ${image}, on the lab's web server`, async () => {
    await installed.offerImage(image, await disk);
  });
  await (kernel === "own" && !isPair ? initCluster(installed) : applyCluster(installed));
  if (kernel === "own")
    await step("longer timeouts, because three kernels share this machine's processors", async () => {
      await installed.patch("cluster", "lab", OWN_KERNEL_TIMINGS);
      await installed.untilCondition("Ready", PATIENCE_MS);
    });
  return installed;
}

async function initCluster(installed: Installed): Promise<void> {
  await step("check the hosts and create the cluster", () =>
    plugin(installed, "init", "--network", "10.6.0.0/24", "--network", "10.6.1.0/24", "--yes"),
  );
}

async function applyCluster(installed: Installed): Promise<void> {
  await step(`the Cluster and its nodes from ${folder}/, until corosync is quorate`, async () => {
    await installed.applyExamples((object) => (["Cluster", "ClusterNode"].includes(object.kind) ? object : undefined), {
      folder,
      ...(isPair ? { hosts: ["n1", "n2"] } : {}),
    });
    await installed.untilQuorate(90_000);
    if (isPair) await installed.untilCondition("QDeviceConnected", 90_000);
  });
}

/** Runs the plugin, and shows the command and its output. */
async function plugin(installed: Installed, ...words: string[]): Promise<void> {
  say(`$ kubectl quorate ${words.join(" ")} -n lab`);
  for await (const line of installed.startPlugin(words, { timeout: PATIENCE_MS }).iterable({ from: "stdout" }))
    say(line);
}

async function replicate(installed: Installed): Promise<void> {
  for (const { metadata } of await installed.jobs()) await installed.replicate(metadata.name, PATIENCE_MS);
}

async function createMachine(installed: Installed, key: string): Promise<void> {
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
  const flags = [
    `--image ${image} --memory 512Mi --disk 4Gi --node n1 --bridge br0 --address ${ADDRESS}/24`,
    `--user demo --user-data examples/notes.cloud-config --ha --copies 1${imageUrl === "" ? "" : " --no-guest-agent"}`,
  ].flatMap((line) => line.split(" "));
  await step("create a machine under HA, with a copy on another host", () =>
    plugin(installed, "create", "guest", "web1", ...flags, "--ssh-key", `${key}.pub`),
  );
  await step(`it boots, and cloud-init sets up a web server: until ${NOTES} answers (usually 1 to 3 minutes)`, () =>
    installed.untilAnswer(NOTES, PATIENCE_MS),
  );
}

/** Fails early if a host is reset during the work. The lab leaves it off, which would cause a misleading timeout. */
async function whileHostsAreOn({ lab }: Installed, work: Promise<void>): Promise<void> {
  const done = work.then(() => true);
  while (!(await Promise.race([done, systemClock.sleep(1000)]))) {
    const off = lab.hosts.find((host) => !host.isOn());
    if (off !== undefined)
      throw new QuorateError(
        "HostOff",
        `${off.name} is off, most likely because this machine is overloaded and the watchdog has reset it; stop other work, and run the demo again`,
      );
  }
}

/** Demonstrates a failover. @returns a one-line summary */
async function failOver(installed: Installed, from: LabHost): Promise<string> {
  const note = `written on ${from.name} at ${new Date().toISOString()}`;
  await step(`a client writes a note to ${NOTES}, and the disk is replicated`, async () => {
    await waitFor(() => installed.lab.request(NOTES, note), PATIENCE_MS, "the note to be taken");
    await replicate(installed);
  });
  say(`\n$ kubectl get quorate -n lab\n${await installed.kubectl(["get", "quorate"])}`);
  const cutAt = systemClock.elapsedMs();
  const sinceCut = () => ((systemClock.elapsedMs() - cutAt) / 1000).toFixed(1);
  const to = await step(`cut every cable of ${from.name}, until web1 is started on another host`, async () => {
    await from.cut();
    const elsewhere = async () => {
      const { state, lastNodeName } = (await installed.guest()).status ?? {};
      return state === "Running" && lastNodeName !== from.name && lastNodeName;
    };
    return waitFor(elsewhere, PATIENCE_MS, "web1 to be recovered", { intervalMs: 250 });
  });
  const started = sinceCut();
  const reset = from.watchdogEvents().find(({ event }) => event === "expired");
  if (reset === undefined || from.isOn()) throw new Error(`web1 was started on ${to} before ${from.name} was reset`);
  progress(`${reset.by ?? "its watchdog"} had reset ${from.name} at ${reset.time}`);
  await step(
    `it boots on ${to}: until the client reads the note at the same address (usually 1 to 2 minutes)`,
    async () => {
      const found = await installed.untilAnswer(NOTES, PATIENCE_MS);
      if (found !== note) throw new Error(`the note is "${found}", not "${note}"`);
      progress(found);
    },
  );
  return `Failover: ${started} s from the cut to the start on ${to}, ${sinceCut()} s to the first answer, with the note.`;
}

async function demo(): Promise<void> {
  const installed = await setUp();
  const { lab } = installed;
  const [from, key] = [lab.host("n1"), join(dirname(lab.kubeconfig), "ssh-key")];
  await createMachine(installed, key);
  const failover = await failOver(installed, from);
  await step("give n1 its power and cables back, until web1 has a copy again", async () => {
    await from.heal();
    await from.powerOn();
    await whileHostsAreOn(installed, replicate(installed));
  });
  await step("what web1 wrote on n1 after the last replication is kept there", async () => {
    await installed.untilRecoveryPoints(from.name, 1);
    await plugin(installed, "recovery-points");
  });
  say(`\n$ kubectl get quorate -n lab\n${await installed.kubectl(["get", "quorate"])}`);

  saySeconds();
  say(`\n${failover}\nThe machine's CPU is emulated, so it boots slowly, and nodes report Accelerated=False.`);
  say(`The lab is up. Look at it and break it:
  export KUBECONFIG=${lab.kubeconfig} PATH=${lab.path.join(":")}:$PATH
  kubectl quorate status -n lab
  kubectl quorate ui -n lab
  kubectl quorate logs web1 -n lab
  quorate lab --name ${name} exec client curl -w '\\n' ${NOTES}
  quorate lab --name ${name} exec client ssh -i ${key} -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=${key}.hosts demo@${ADDRESS}
  quorate lab --help              # every fault; add --name ${name}
  quorate lab down --name ${name}    # end it`);
}

async function demoOfSites(names: SiteNames): Promise<void> {
  await sitesDown(names);
  const sites = await step("two labs of one host, and a link of 100 Mbit/s with a round trip of 50 ms", () =>
    sitesUp(names, { hosts: 1, kernel, progress }),
  );
  const [east, west] = await step("helm install and a Cluster at each site", () => installSites(sites, say));
  await step("pair the sites", () =>
    east.pair(west, `--as east --address ${east.addresses} --peer-address ${west.addresses} ${ACCEPT}`),
  );
  const { client } = await step(`${GUEST} runs at east, and a client has it write numbered records`, async () => {
    await createGuest(east);
    return east.write();
  });
  using writing = client;
  await step("mirror it to west", async () => {
    await east.plugin(`mirror create all ${GUEST} --interval 30s`);
    await west.plugin("mirror");
  });
  const promoted = await step("promote it at west, until it writes records there", () => promote(west, writing));
  promoted.client[Symbol.dispose]();
  await step("the mirror has turned round", async () => {
    await east.plugin("mirror run all");
    await east.plugin("status");
  });
  saySeconds();
  say(`\nAll ${promoted.records} records that ${GUEST} had confirmed at east are at west. The labs are up. Bring it back:
  export PATH=${east.site.lab.path.join(":")}:$PATH
  export KUBECONFIG=${east.site.lab.kubeconfig}    # west: ${west.site.lab.kubeconfig}
  kubectl quorate promote ${GUEST} -n lab
  ${names.map((lab) => `quorate lab down --name ${lab}`).join("; ")}    # end them`);
}

try {
  await (labs.length === 2 ? demoOfSites(labs) : demo());
} catch (error) {
  const failure = classify(error);
  console.error(
    `\nthe demo failed: ${failure.message}${failure.class === "bug" && failure.cause instanceof Error ? `\n${failure.cause.stack}` : ""}`,
  );
  for (const lab of labs)
    console.error(`The lab "${lab}" is left as it is:
  bin/quorate lab status --name ${lab}    # its hosts, and how to reach it
  bin/quorate lab down --name ${lab}      # end it`);
  // A step may still be waiting.
  process.exit(1);
}
