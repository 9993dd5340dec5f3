import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildImage } from "../../hack/image/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { LabCgroups } from "./cgroups.ts";
import { ensureDebianGuest } from "./debian-guest.ts";
import { releaseNamed } from "./debian-root.ts";
import type { CutOptions, LabHost } from "./host.ts";
import { applyPlainClusters, Installed } from "./installed/index.ts";
import { findLab, openLab } from "./lab.ts";
import { insidePrefix } from "./namespace.ts";
import { type AgentMode, kernelNamed, layout, listLabs } from "./state.ts";
import { describeLab } from "./status.ts";
import { tearDown } from "./tear-down.ts";
import { labUp } from "./up.ts";
import { readWitnessDisk } from "./witness-disk.ts";

const USAGE = `usage: quorate lab COMMAND [ARGUMENT ...] [--name LAB]

Real hosts on this machine (Linux, root): complete Debian systems, with corosync, kubelet, storage and QEMU.

  up [--hosts N] [--installed] [--services] [--agent DaemonSet|SystemdUnit] [--on-reset reboot|off]
     [--control-plane external|hosts] [--debian 12|13] [--kernel shared|own]
                                bring up hosts n1 to nN [3] and a control plane;
                                --installed: with Quorate on them and an image of Debian, ready for the pages of docs/
                                --services: with a kube-proxy on each, for addresses of Services
                                --control-plane hosts: kubeadm sets it up on n1 to n3, instead of beside them
                                --debian: the release on the hosts [13]
                                --kernel own: each host runs Debian's kernel, with OpenZFS and softdog
  status                        show the hosts and the network faults
  down [--all]                  stop and remove the lab, including leftovers of a crash
  exec HOST COMMAND [ARG ...]   run a command in a host (--name goes before it)
  exec client COMMAND [ARG ...] run a command of this machine on the guests' network, such as curl or ssh
  shell [HOST]                  a shell in a host, or in the lab's network

  cut HOST [--link 0|1] [--corosync] [--api] [--from HOST]
                                drop its frames: all, of one link, of corosync, to the API server, to another host
  heal [HOST] [same options]    end cuts; without a host, end every fault of the lab
  freeze HOST [PROCESS]         suspend a host, a unit, a program by name, or /command line/
  thaw HOST [PROCESS]           resume it
  kill HOST PROCESS             SIGKILL
  power HOST on|off|reset|reboot|shutdown
                                off and reset pull the plug; reboot and shutdown are orderly
  on-reset HOST reboot|off [--delay SECONDS]
                                what happens after a watchdog reset [reboot after 3]
  watchdog HOST                 print its watchdog's log, as JSON lines
  api pause|resume|stop|start   the external API server
  etcd save|restore FILE        back up the external etcd, or restore it and restart the API server
  load-image [ARCHIVE]          put a container image into every host [built from this checkout]
  lockcheck FILE                exit status 1 when a guest was seen running twice on this witness disk

  --name LAB    one of several labs at a time [lab]

QUORATE_LAB_KEEP=1 keeps a lab that fails to start, for debugging.
`;

const OPTIONS = {
  name: { type: "string", default: "lab" },
  hosts: { type: "string", default: "3" },
  installed: { type: "boolean", default: false },
  services: { type: "boolean", default: false },
  agent: { type: "string", default: "DaemonSet" },
  "control-plane": { type: "string", default: "external" },
  debian: { type: "string" },
  kernel: { type: "string" },
  "on-reset": { type: "string", default: "reboot" },
  delay: { type: "string", default: "3" },
  link: { type: "string" },
  corosync: { type: "boolean", default: false },
  api: { type: "boolean", default: false },
  from: { type: "string" },
  all: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

type Values = ReturnType<typeof parse>["values"];
type Command = (words: string[], values: Values) => Promise<void>;

const COMMANDS: Record<string, Command> = {
  up,
  status,
  down,
  exec,
  shell,
  cut,
  heal,
  freeze: async ([host, process], values) => onHost(host, values).freeze(process),
  thaw: async ([host, process], values) => onHost(host, values).thaw(process),
  kill: async ([host, process], values) => onHost(host, values).kill(required(process, "a process")),
  power,
  "on-reset": onReset,
  watchdog: async ([host], values) => {
    for (const event of onHost(host, values).watchdogEvents()) console.log(JSON.stringify(event));
  },
  api,
  etcd,
  "load-image": async ([archive], values) => {
    const lab = openLab(values.name);
    await lab.loadImage(archive ?? (await buildImage()).archive);
  },
  lockcheck,
};

/**
 * `quorate lab …`; sets the exit status: 1 when it failed, 64 when it was called wrongly, for exec that of the command.
 */
export async function main(args: string[]): Promise<void> {
  try {
    const { values, positionals } = parse(args);
    const [name, ...words] = positionals;
    if (values.help || name === "help") return console.log(USAGE);
    const command = name === undefined ? undefined : COMMANDS[name];
    if (command === undefined) {
      throw new TypeError(name === undefined ? "a command is missing" : `no command "${name}"`);
    }
    await command(words, values);
  } catch (error) {
    const wrongUse = error instanceof TypeError && !(error instanceof QuorateError);
    if (!wrongUse && !(error instanceof QuorateError)) throw error;
    process.stderr.write(`quorate lab: ${error.message}\n${wrongUse ? "quorate lab --help says more\n" : ""}`);
    process.exitCode = wrongUse ? 64 : 1;
  }
}

/** Parses the arguments. Everything after `exec HOST` is passed through, including options. */
function parse(args: string[]) {
  const exec = args.indexOf("exec");
  if (exec < 0) return parseArgs({ args, options: OPTIONS, allowPositionals: true });
  let host = exec + 1;
  while (args[host]?.startsWith("--")) host += args[host]?.includes("=") ? 1 : 2;
  const rest = args.slice(host + 1);
  const own = parseArgs({ args: args.slice(0, host + 1), options: OPTIONS, allowPositionals: true });
  return { ...own, positionals: [...own.positionals, ...(rest[0] === "--" ? rest.slice(1) : rest)] };
}

async function up(_words: string[], values: Values): Promise<void> {
  const agent = oneOf<AgentMode>(values.agent, ["DaemonSet", "SystemdUnit"], "--agent");
  if (values.installed && agent !== "DaemonSet") throw new TypeError("--installed brings its agents as a DaemonSet");
  const lab = await labUp({
    hosts: Number(values.hosts),
    name: values.name,
    agent,
    services: values.services,
    controlPlane: oneOf(values["control-plane"], ["external", "hosts"], "--control-plane"),
    ...(values.debian !== undefined && { debian: releaseNamed(values.debian) }),
    ...(values.kernel !== undefined && { kernel: kernelNamed(values.kernel) }),
    onReset: policy(values["on-reset"], values),
  });
  if (!values.installed) await applyPlainClusters(lab);
  else {
    process.stderr.write("installing Quorate on them\n");
    const progress = (line: string) => process.stderr.write(`${line}\n`);
    const installed = await Installed.install(lab, { progress });
    await installed.offerImage("debian-13", (await ensureDebianGuest(progress)).disk);
  }
  console.log(await describeLab(lab));
  if (values.installed)
    console.log(
      "\nQuorate is installed, and namespace lab has the GuestImage debian-13. Continue with docs/getting-started/tutorial.md",
    );
}

async function status(_words: string[], values: Values): Promise<void> {
  const lab = findLab(values.name);
  const others = listLabs().filter((name) => name !== values.name);
  console.log(lab === undefined ? `no lab "${values.name}" is up` : await describeLab(lab));
  for (const name of others) console.log(`lab ${name}: ${findLab(name) ? "up" : "dead"}`);
  if (lab === undefined) process.exitCode = 1;
}

async function down(_words: string[], values: Values): Promise<void> {
  for (const name of values.all ? listLabs() : [values.name]) {
    console.log((await tearDown(name)) ? `lab ${name} is gone` : `there is no lab ${name}`);
  }
}

async function exec([host, ...command]: string[], values: Values): Promise<void> {
  if (command.length === 0) throw new TypeError("a command is missing");
  const prefix = host === "client" ? asClient(values) : onHost(host, values).attachCommand();
  await onTerminal([...prefix, ...command]);
}

async function shell([host]: string[], values: Values): Promise<void> {
  await exec([host ?? "client", "/bin/bash", "-l"], values);
}

/** Entering a mount namespace loses the working directory. */
function asClient({ name }: Values): string[] {
  return [...insidePrefix(openLab(name).record.holder, new LabCgroups(name)), "env", `--chdir=${process.cwd()}`];
}

async function cut([host]: string[], values: Values): Promise<void> {
  for (const options of cutOptions(values)) await onHost(host, values).cut(options);
}

async function heal([host]: string[], values: Values): Promise<void> {
  if (host === undefined) return openLab(values.name).healAll();
  for (const options of cutOptions(values)) await onHost(host, values).heal(options);
}

async function power([name, action]: string[], values: Values): Promise<void> {
  const host = onHost(name, values);
  const actions: Record<string, () => Promise<void>> = {
    on: () => host.powerOn(),
    off: () => host.powerOff(),
    reset: () => host.reset(),
    reboot: () => host.reboot(),
    shutdown: () => host.shutdown(),
  };
  await actions[oneOf(required(action, "on, off, …"), Object.keys(actions), "power")]?.();
}

async function onReset([host, what]: string[], values: Values): Promise<void> {
  onHost(host, values).setOnReset(policy(required(what, "reboot or off"), values));
}

async function api([action]: string[], values: Values): Promise<void> {
  const { controlPlane } = openLab(values.name);
  const actions: Record<string, () => Promise<void>> = {
    pause: async () => controlPlane.pauseApiServer(),
    resume: async () => controlPlane.resumeApiServer(),
    stop: () => controlPlane.stopApiServer("SIGKILL"),
    start: () => controlPlane.startApiServer(),
  };
  await actions[oneOf(required(action, "pause, resume, stop or start"), Object.keys(actions), "api")]?.();
}

async function etcd([action, given]: string[], values: Values): Promise<void> {
  const saves = oneOf(required(action, "save or restore"), ["save", "restore"], "etcd") === "save";
  const file = resolve(required(given, "a file"));
  if (!saves && !existsSync(file)) throw new TypeError(`${file} does not exist; make it with etcd save`);
  const { controlPlane } = openLab(values.name);
  await (saves ? controlPlane.saveStore(file) : controlPlane.restoreStore(file));
}

async function lockcheck([given]: string[], values: Values): Promise<void> {
  const file = required(given, "a file");
  const { shared } = layout(values.name);
  const disk = readWitnessDisk(file.startsWith("/srv/shared/") ? join(shared, file.slice("/srv/shared".length)) : file);
  console.log(`${disk.boots} boots, the last ${disk.boot ?? "-"}`);
  if (disk.twice === undefined) return;
  console.log(disk.twice);
  process.exitCode = 1;
}

function onHost(host: string | undefined, values: Values): LabHost {
  return openLab(values.name).host(required(host, "a host"));
}

function cutOptions(values: Values): CutOptions[] {
  const options: CutOptions[] = [
    ...(values.link === undefined ? [] : [{ link: values.link === "0" ? (0 as const) : (1 as const) }]),
    ...(values.corosync ? [{ traffic: "corosync" as const }] : []),
    ...(values.api ? [{ traffic: "api" as const }] : []),
    ...(values.from === undefined ? [] : [{ from: openLab(values.name).host(values.from).name }]),
  ];
  if (values.link !== undefined) oneOf(values.link, ["0", "1"], "--link");
  return options.length > 0 ? options : [{}];
}

function policy(word: string, values: Values) {
  const reboot = oneOf(word, ["reboot", "off"], "on-reset") === "reboot";
  const delaySeconds = Number(values.delay);
  if (!Number.isInteger(delaySeconds) || delaySeconds < 0) throw new TypeError(`--delay ${values.delay}: give seconds`);
  return { reboot, delaySeconds };
}

function required(value: string | undefined, what: string): string {
  if (value === undefined) throw new TypeError(`${what} is missing`);
  return value;
}

function oneOf<T extends string>(value: string, allowed: readonly T[], what: string): T {
  const found = allowed.find((each) => each === value);
  if (found === undefined) throw new TypeError(`${what} "${value}": one of ${allowed.join(", ")}`);
  return found;
}

/** Runs a command with this terminal and takes over its exit status. */
async function onTerminal([program = "", ...args]: string[]): Promise<void> {
  const child = spawn(program, args, { stdio: "inherit" });
  const [code] = (await once(child, "exit")) as [number | null];
  process.exitCode = code ?? 1;
}
