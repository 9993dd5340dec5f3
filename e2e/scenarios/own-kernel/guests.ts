/** The guests of the scenarios, and how their data are verified. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { PATHS } from "../../../agent/runtime/index.ts";
import type { Guest, ReplicationJob } from "../../../crds/index.ts";
import type { LabHost } from "../../lab/index.ts";
import { TINY } from "../all-features.ts";
import { RecordClient } from "../live-clients.ts";
import { type OwnCluster, PATIENCE_MS, until } from "./cluster.ts";

export const MACHINE = {
  resources: { memory: "96Mi" },
  machine: { ...TINY, networks: [{ name: "lan", bridge: "br0" }] },
};

export function uniqueName(prefix: string): string {
  return `${prefix}-${randomUUID().slice(0, 6)}`;
}

export abstract class TestGuest {
  readonly cluster: OwnCluster;
  readonly name: string;

  constructor(cluster: OwnCluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  /** Runs a line in the guest's shell. */
  abstract run(line: string): Promise<string>;
  /** Writes a new note to all volumes, and syncs them. @returns the note */
  abstract write(): Promise<string>;
  /** @returns the note, if all volumes have the same */
  abstract read(): Promise<string>;

  /** Starts it under HA, with copies on these nodes. A guest of an earlier scenario is reused. */
  async ensure(spec: object, copies: readonly string[]): Promise<this> {
    const { cluster, name } = this;
    const isNew = !(await cluster.has(`guest/${name}`));
    if (isNew) await cluster.apply("Guest", name, { initialNodeName: "n1", ...spec });
    await cluster.apply("HAResource", name, { state: "Started", failback: "Never" });
    await this.host();
    if (!isNew) return this;
    const job = { guestName: name, schedule: "sun 03:00" };
    for (const node of copies)
      await cluster.apply("ReplicationJob", `${name}.${node}`, { ...job, targetNodeName: node });
    return this;
  }

  get(): Promise<Guest> {
    return this.cluster.get("guest", this.name);
  }

  /** Waits until it runs, and not on `former`. */
  host(former?: LabHost): Promise<LabHost> {
    return until(`${this.name} to run`, async () => {
      const { state, nodeName = "", lastNodeName } = (await this.get()).status ?? {};
      const runs = state === "Running" && nodeName === lastNodeName && nodeName !== former?.name;
      return runs && this.cluster.lab.host(nodeName);
    });
  }

  async jobs(): Promise<ReplicationJob[]> {
    return (await this.cluster.installed.jobs()).filter(({ spec }) => spec.guestName === this.name);
  }

  /** The target of its first job. */
  async target(): Promise<LabHost> {
    const source = await this.host();
    return until(`the job of ${this.name} to have a target`, async () => {
      const { sourceNodeName, targetNodeName = "" } = (await this.jobs())[0]?.status ?? {};
      return sourceNodeName === source.name && this.cluster.lab.host(targetNodeName);
    });
  }

  /** Runs all its jobs. */
  async replicate(): Promise<void> {
    await this.target();
    const names = (await this.jobs()).map(({ metadata }) => metadata.name);
    await this.cluster.quorate(`replication run ${names.join(" ")} --wait`);
  }

  async migrate(target: LabHost, ...flags: string[]): Promise<void> {
    await this.cluster.quorate(["migrate", this.name, target.name, "--wait", ...flags].join(" "));
    assert.equal((await this.host()).name, target.name);
  }

  async power(verb: "start" | "stop"): Promise<void> {
    await this.cluster.quorate(`${verb} ${this.name} --wait`);
  }

  /** Stops it, and has its disks destroyed. */
  async remove(): Promise<void> {
    await this.power("stop");
    await this.cluster.quorate(`remove ${this.name} --confirm ${this.name}`);
  }
}

const EACH_DISK = "for d in $(ls /dev | grep '^vd[b-z]')";
const TYPE = '{ cat; until grep -q "$1" "$0/console.log"; do sleep 2; done; } | socat - "UNIX-CONNECT:$0/console.sock"';

/** A tiny guest. Its note is a file on the root, and at 15 MiB of each other disk. */
export class Machine extends TestGuest {
  #address: string | undefined;

  /** `inGuest` only waits for the shell, because it would run a slow line twice. */
  async run(line: string): Promise<string> {
    const [host, id] = [await this.host(), randomUUID().slice(0, 4)];
    await this.cluster.installed.inGuest(host, this.name, ":", PATIENCE_MS);
    const folder = `${PATHS.guests}/${this.cluster.namespace}.${this.name}`;
    const input = `\necho ${id}\\<; ${line}; echo ${id}\\>$?\n`;
    const shown = await host.output("sh", ["-c", TYPE, folder, `${id}>[0-9]`], { input, timeoutMs: PATIENCE_MS });
    const [, answer = "", status] = new RegExp(`${id}<(.*)${id}>(\\d+)`, "s").exec(shown) ?? [];
    assert.equal(status, "0", shown);
    return answer.replaceAll(/(\[ *\d+\.\d{6}\] |READY boot=|LOCKED boots=)[^\n]*\n|\r/g, "").trim();
  }

  async address(): Promise<string> {
    this.#address ??= /inet ([\d.]+)/.exec(
      await this.run("until ip -4 a show eth0 | grep inet; do sleep 2; done"),
    )?.[1];
    return this.#address ?? "";
  }

  async write(): Promise<string> {
    const note = uniqueName("note");
    const copy = "dd if=/data/note of=/dev/$d bs=4k seek=3840 conv=fsync";
    await this.run(`yes ${note} | head -c 4096 >/data/note; ${EACH_DISK}; do ${copy}; done; sync`);
    return note;
  }

  async read(): Promise<string> {
    const compare = "dd if=/dev/$d bs=4k skip=3840 count=1 2>/dev/null | cmp -s - /data/note || echo $d differs";
    return this.run(`echo 1 >/proc/sys/vm/drop_caches; ${EACH_DISK}; do ${compare}; done; head -1 /data/note`);
  }

  /** Starts a client that writes records. */
  async connect(): ReturnType<typeof RecordClient.connect> {
    const connected = await RecordClient.connect(this.cluster.lab, await this.address());
    connected.client.pauseMs = 1_000;
    return connected;
  }

  /** Asserts that the guest keeps its data, its boot and a connection that writes during the operation. */
  async undisturbedBy(operation: () => Promise<unknown>): Promise<void> {
    const note = await this.write();
    const connected = await this.connect();
    using client = connected.client;
    await operation();
    await client.writesOn();
    const { acknowledged } = client;
    const { boot, last } = await client.check();
    assert.equal(boot, connected.found.boot);
    assert.ok(Math.min(...last) >= acknowledged, `the records end at ${last} of ${acknowledged}`);
    assert.equal(await this.read(), note);
  }
}

/** One machine with a volume on each storage saves three boots in each scenario. */
export function mixedMachine(cluster: OwnCluster, name = "mixed", copies = ["n2", "n3"]): Promise<Machine> {
  const volumes = [
    { name: "root", storageName: "tank", size: "64Mi" },
    { name: "records", storageName: "blocks", size: "16Mi" },
    { name: "plain", storageName: "trees", size: "16Mi" },
    { name: "private", storageName: "secret", size: "16Mi" },
  ];
  return new Machine(cluster, name).ensure({ ...MACHINE, volumes }, copies);
}

const NOTES = "/note /srv/data/note /srv/plain/note";

export class Container extends TestGuest {
  /** `kubectl quorate exec` would need a kube-proxy on each host. */
  async run(line: string): Promise<string> {
    const attach = ["/usr/bin/lxc-attach", "-P", PATHS.containers, "-n", `${this.cluster.namespace}.${this.name}`];
    const command = ["PATH=/nonexistent", ...attach, "--set-var=PATH=/usr/sbin:/usr/bin", "--", "/bin/sh", "-ec", line];
    return (await this.host()).output("env", command, { timeoutMs: PATIENCE_MS });
  }

  async write(): Promise<string> {
    return this.run(`echo ${uniqueName("note")} | tee ${NOTES}; sync -f ${NOTES}`);
  }

  read(): Promise<string> {
    return this.run(`sort -u ${NOTES}`);
  }
}
