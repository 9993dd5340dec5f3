import { spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { createReadStream, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { execa } from "execa";
import { loadAll } from "js-yaml";
import {
  API_VERSION,
  type Cluster,
  type ClusterNode,
  type Guest,
  type HAResource,
  type RecoveryPoint,
  type ReplicationJob,
} from "../../../crds/index.ts";
import { buildImage } from "../../../hack/image/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ensureBinaries } from "../../tools/index.ts";
import { API_PORT, apiAddresses, type Lab, type LabHost, waitFor } from "../index.ts";
import { applyPlainClusters } from "./plain-clusters.ts";

const ROOT = resolve(import.meta.dirname, "../../..");

/** The namespace of the examples' cluster. */
export const NAMESPACE = "lab";

/** Files of a release, to install instead of the checkout. */
export interface Packages {
  readonly chart: string;
  readonly image: { readonly name: string; readonly archive: string };
}

/** A lab with the chart installed: what a test or the demo does with it as an administrator. */
export class Installed {
  readonly lab: Lab;
  /** Path of the archive of the image it was installed from. */
  readonly image: string;

  /** For a lab in which the chart is installed by other means. Otherwise use `install`. */
  constructor(lab: Lab, image: string) {
    this.lab = lab;
    this.image = image;
  }

  /** Builds the image, loads it on every host, and installs the chart as documented. */
  static async install(
    lab: Lab,
    options: { progress?: (line: string) => void; values?: readonly string[]; packages?: Packages | undefined } = {},
  ): Promise<Installed> {
    const progress = options.progress ?? (() => undefined);
    const [{ helm }, image] = await Promise.all([
      ensureBinaries(["helm"], progress),
      options.packages?.image ?? buildImage({ progress, tag: `quorate/quorate:lab-${Date.now().toString(36)}` }),
    ]);
    if (helm === undefined) throw new QuorateError("NoHelm", "helm could not be built");
    await applyPlainClusters(lab);
    await lab.loadImage(image.archive);
    const repository = image.name.slice(0, image.name.lastIndexOf(":"));
    const tag = image.name.slice(image.name.lastIndexOf(":") + 1);
    // The lab has no kube-proxy: its pods reach the API server by its address in the lab's network.
    const values = [
      `image.repository=${repository}`,
      `image.tag=${tag}`,
      "image.pullPolicy=Never",
      `apiServer.host=${apiAddresses(lab.record)[0]}`,
      `apiServer.port=${API_PORT}`,
      "controllers.hostNetwork=true",
      ...(options.values ?? []),
    ];
    const sets = values.flatMap((value) => ["--set", value]);
    const chart = [
      "upgrade",
      "--install",
      "quorate",
      options.packages?.chart ?? join(ROOT, "charts/quorate"),
      "--namespace",
      "quorate-system",
      "--create-namespace",
    ];
    await execa(helm, [...chart, "--kubeconfig", lab.kubeconfig, "--wait", "--timeout", "300s", ...sets], {
      timeout: 330_000,
    });
    await untilClustersAreTaken(lab);
    return new Installed(lab, image.archive);
  }

  /** Uninstalls the chart as documented. CRDs and their objects remain. */
  async uninstall(): Promise<void> {
    const { helm = "helm" } = await ensureBinaries(["helm"]);
    const command = [
      "uninstall",
      "quorate",
      "--namespace",
      "quorate-system",
      "--kubeconfig",
      this.lab.kubeconfig,
      "--wait",
      "--timeout",
      "120s",
    ];
    await execa(helm, command, { timeout: 150_000 });
  }

  /** kubectl in the namespace of the examples. */
  kubectl(args: readonly string[], options: { input?: string; timeoutMs?: number } = {}): Promise<string> {
    return this.lab.kubectl(["--namespace", NAMESPACE, ...args], options);
  }

  async get<T>(kind: string, name: string): Promise<T> {
    return JSON.parse(await this.kubectl(["get", kind, name, "-o", "json"])) as T;
  }

  /** Applies objects of Quorate in the namespace of the examples. */
  async apply(...objects: readonly Manifest[]): Promise<void> {
    const documents = objects.map((object) => JSON.stringify({ apiVersion: API_VERSION, ...object }));
    await this.kubectl(["apply", "-f", "-"], { input: documents.join("\n---\n") });
  }

  async patch(kind: string, name: string, spec: object): Promise<void> {
    await this.kubectl(["patch", kind, name, "--type=merge", "-p", JSON.stringify({ spec })]);
  }

  /** `kubectl quorate` in the namespace of the examples. @returns what it printed */
  async plugin(...args: readonly string[]): Promise<string> {
    return (await this.startPlugin(args)).stdout;
  }

  /** As `plugin`, for a command that reads, prints as it goes, or takes long. */
  startPlugin(args: readonly string[], options: { input?: string; timeout?: number } = {}) {
    const settings = { env: { KUBECONFIG: this.lab.kubeconfig }, cwd: ROOT, timeout: 120_000, ...options };
    return execa(join(ROOT, "bin/kubectl-quorate"), [...args, "-n", NAMESPACE], settings);
  }

  /** Puts a file of this machine on the lab's web server, and applies a GuestImage for it. */
  async offerImage(name: string, file: string): Promise<void> {
    const hash = createHash("sha256");
    await pipeline(createReadStream(file), hash);
    await this.lab.kubectl(["apply", "-f", join(ROOT, "examples/00-namespace.yaml")]);
    const spec = { url: this.lab.serve(file), digest: `sha256:${hash.digest("hex")}` };
    await this.apply({ kind: "GuestImage", metadata: { name }, spec });
  }

  /** Waits until a client on the guests' network gets an answer. */
  untilAnswer(url: string, deadlineMs: number): Promise<string> {
    return waitFor(() => this.lab.request(url), deadlineMs, `an answer from ${url}`, { intervalMs: 500 });
  }

  /** Labels the hosts' Nodes for the cluster, and applies their ClusterNodes. Does not wait for them to join. */
  async addNodes(names: readonly string[]): Promise<void> {
    await this.#assign(names);
    await this.apply(...names.map((name) => ({ kind: "ClusterNode", metadata: { name } })));
  }

  async #assign(hosts: readonly string[]): Promise<void> {
    await this.lab.kubectl(["label", "node", ...hosts, "--overwrite", `quorate.dev/cluster-namespace=${NAMESPACE}`]);
  }

  /** Labels the hosts (default: all) for the cluster, and applies the manifests in `options.folder`. */
  async applyExamples(
    change: (object: Manifest) => Manifest | undefined = (object) => object,
    options: { folder?: string; hosts?: readonly string[] } = {},
  ): Promise<void> {
    const { folder = "examples", hosts = ["--all"] } = options;
    const objects = readdirSync(join(ROOT, folder))
      .filter((file) => file.endsWith(".yaml"))
      .sort()
      .flatMap((file) => loadAll(readFileSync(join(ROOT, folder, file), "utf8")) as Manifest[])
      .flatMap((object) => change(object) ?? [])
      // The examples' interval would override a schedule that `change` has given to a job.
      .map((object) =>
        object.spec?.schedule ? { ...object, spec: { ...object.spec, intervalSeconds: undefined } } : object,
      );
    // Hosts outside of Kubernetes have no Node.
    await this.#assign(hosts);
    await this.lab.kubectl(["apply", "-f", "-"], {
      input: objects.map((object) => JSON.stringify(object)).join("\n---\n"),
    });
  }

  /** Applies the Cluster of the examples with these settings, and its nodes, but no guest. */
  applyCluster(spec: object): Promise<void> {
    return this.applyExamples((object) => {
      if (object.kind === "Cluster") return { ...object, spec: { ...object.spec, ...spec } };
      return ["Namespace", "ClusterNode"].includes(object.kind) ? object : undefined;
    });
  }

  /**
   * Checks that Quorate has changed no field of the applied manifests.
   * @throws QuorateError with the output of `kubectl diff`
   */
  async requireNoDiff(folder = "examples"): Promise<void> {
    await this.lab.kubectl(["diff", "-f", join(ROOT, folder)]);
  }

  untilQuorate(deadlineMs: number): Promise<void> {
    return this.untilCondition("Quorate", deadlineMs);
  }

  /** Waits until a condition of the Cluster is True. */
  async untilCondition(type: string, deadlineMs: number): Promise<void> {
    await this.lab
      .kubectl(
        [
          "wait",
          "--namespace",
          NAMESPACE,
          `--for=condition=${type}`,
          "cluster/lab",
          `--timeout=${Math.round(deadlineMs / 1000)}s`,
        ],
        { timeoutMs: deadlineMs + 10_000 },
      )
      .catch((error: unknown) => this.#explain(error));
  }

  /** Throws the error again, with the state of the guests and the last warnings. */
  async #explain(error: unknown): Promise<never> {
    const list = (what: string[], fields: string) =>
      this.kubectl(["get", ...what, "-o", `jsonpath={range .items[*]}${fields}{"\\n"}{end}`]).catch(String);
    const name = "{.kind}/{.metadata.name}";
    const problem = '{.status.conditions[?(@.type=="Ready")].message}';
    const [states, warnings] = await Promise.all([
      list(
        ["haresources,guests,replicationjobs,clusters,clusternodes"],
        `${name}: {.status.state} {.status.lock} {.status.result} ${problem}`,
      ),
      list(["events", "--field-selector=type=Warning", "--sort-by=.metadata.creationTimestamp"], "{.message}"),
    ]);
    const found = [...states.split("\n"), ...warnings.trim().split("\n").slice(-5)].join("; ").replace(/ +/g, " ");
    const failure = classify(error);
    throw new QuorateError(failure, `${failure.message}; ${found}`, { cause: error });
  }

  cluster(): Promise<Cluster> {
    return this.get("cluster", "lab");
  }
  node(name: string): Promise<ClusterNode> {
    return this.get("clusternode", name);
  }
  guest(name = "web1"): Promise<Guest> {
    return this.get("guest", name);
  }
  resource(name = "web1"): Promise<HAResource> {
    return this.get("haresource", name);
  }
  job(name: string): Promise<ReplicationJob> {
    return this.get("replicationjob", name);
  }
  async jobs(): Promise<ReplicationJob[]> {
    return (JSON.parse(await this.kubectl(["get", "replicationjobs", "-o", "json"])) as { items: ReplicationJob[] })
      .items;
  }

  /** Waits until the node has at least `count` RecoveryPoints with a status. */
  untilRecoveryPoints(node: string, count: number): Promise<RecoveryPoint[]> {
    const found = async () => {
      const { items } = JSON.parse(await this.kubectl(["get", "recoverypoints", "-o", "json"])) as {
        items: RecoveryPoint[];
      };
      const here = items.filter(({ spec, status }) => spec.location.node === node && status !== undefined);
      return here.length >= count && here;
    };
    return waitFor(found, 60_000, `${count} RecoveryPoints`, { intervalMs: 500 });
  }

  /** Waits until the guest's state is Running, on `node` if given. @returns the node */
  async untilRunning(name: string, deadlineMs: number, node?: string): Promise<string> {
    return waitFor(
      async () => {
        const { status } = await this.guest(name);
        return (
          status?.state === "Running" && (node === undefined || status.lastNodeName === node) && status.lastNodeName
        );
      },
      deadlineMs,
      `guest ${name} to run${node === undefined ? "" : ` on ${node}`}`,
      { intervalMs: 250 },
    ).catch((error: unknown) => this.#explain(error));
  }

  /** Runs a shell line on the guest's console, and returns its output. A marker signals completion. */
  async inGuest(host: LabHost, guest: string, line: string, deadlineMs = 30_000): Promise<string> {
    const path = `/run/quorate/guests/${NAMESPACE}.${guest}/console.sock`;
    const answerMs = this.lab.record.kernel === "own" ? 30_000 : 5_000;
    return waitFor(
      () => typeInto(host, path, line, answerMs, deadlineMs / 2),
      deadlineMs,
      `the console of ${guest} on ${host.name} to answer`,
      {
        intervalMs: 500,
      },
    );
  }

  /** The IPv4 address of a tiny guest. */
  async addressOf(host: LabHost, guest: string, deadlineMs: number): Promise<string> {
    const line = "ip -4 -o address show eth0 | grep -o 'inet [0-9.]*'";
    return /inet (\S+)/.exec(await this.inGuest(host, guest, line, deadlineMs))?.[1] ?? "";
  }

  /** Asks for the guest to be moved by a restart. Returns at once. */
  async migrate(guest: string, target: string): Promise<void> {
    await this.kubectl(["create", "-f", "-"], {
      input: JSON.stringify({
        apiVersion: "quorate.dev/v1alpha1",
        kind: "Migration",
        metadata: { generateName: `${guest}-` },
        spec: { guestName: guest, targetNodeName: target, mode: "Relocate" },
      }),
    });
  }

  /** Starts a run of the job now and waits until it has succeeded. */
  async replicate(job: string, deadlineMs = 60_000): Promise<ReplicationJob> {
    let mark = "";
    const ask = async () => {
      mark = `${systemClock.elapsedMs()}`;
      await this.patch("replicationjob", job, { runNow: mark });
    };
    await ask();
    return waitFor(
      async () => {
        const object = await this.job(job);
        // Retry after a transient failure, as an administrator would.
        if (object.status?.observedRunNow === mark && object.status.state === "Failed") await ask();
        return object.status?.observedRunNow === mark && object.status.state === "Idle" && object;
      },
      deadlineMs,
      `replication job ${job} to run`,
      { intervalMs: 250 },
    );
  }
}

/**
 * Waits until the API server accepts Clusters. It rejects them for some seconds, until it has loaded the schema that
 * plain-clusters.yaml needs.
 */
export async function untilClustersAreTaken(api: {
  kubectl(args: string[], options: { input: string }): Promise<unknown>;
}): Promise<void> {
  const metadata = { name: "probe", namespace: "default" };
  const input = JSON.stringify({
    apiVersion: API_VERSION,
    kind: "Cluster",
    metadata,
    spec: { links: [{ network: "10.6.0.0/24" }] },
  });
  const isTaken = () => api.kubectl(["create", "--dry-run=server", "-f", "-"], { input });
  await waitFor(isTaken, 60_000, "the API server to take a Cluster", { intervalMs: 500 });
}

export interface Manifest {
  kind: string;
  metadata: { name: string; namespace?: string; annotations?: Record<string, string> };
  spec?: Record<string, unknown>;
}

/** The guest's boot message. On a slow machine, it can appear in a command's output. */
const READY = /^READY boot=.*\n/gm;
/** The kernel shares the console, and can print in the middle of a line. */
const KERNEL_MESSAGE = /\[ *\d+\.\d{6}\] [^\n]*\n/g;

/**
 * Runs one line on a console. Quotes split the typed markers, so that the terminal's echo does not match them.
 * The line is typed only once the shell answers. A booting or busy guest would queue it, and run it with each retry.
 * @param runMs the further time for the line, if the shell has answered within `answerMs`
 */
async function typeInto(host: LabHost, socket: string, line: string, answerMs: number, runMs: number): Promise<string> {
  const [program = "", ...args] = [...host.attachCommand(), "socat", "-t0", "-", `UNIX-CONNECT:${socket}`];
  const relay = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  // The late answer to an earlier line must not count.
  const mark = randomUUID().slice(0, 7);
  const answer = new RegExp(`${mark}-BEGIN\\r?\\n(.*?)${mark}-END (\\d+)`, "s");
  relay.stdin.on("error", () => undefined).write(`\necho ${mark}-"IDLE"\n`);
  let seen = "";
  let isTyped = false;
  const silence = () => new Error(`no answer on the console; it showed: ${seen.slice(-200)}`);
  const giveUp = () => relay.stdout.destroy(silence());
  let timer = setTimeout(() => {
    timer = setTimeout(giveUp, isTyped ? runMs : 0);
  }, answerMs);
  try {
    for await (const data of relay.stdout.setEncoding("utf8")) {
      seen += data;
      if (!isTyped && seen.includes(`${mark}-IDLE`)) {
        isTyped = true;
        relay.stdin.write(`echo ${mark}-"BEGIN"; ${line}; echo ${mark}-"END" $?\n`);
      }
      const [, text = "", status] = answer.exec(seen.replace(KERNEL_MESSAGE, "")) ?? [];
      if (status === "0") return text.replaceAll("\r", "").replace(READY, "").trimEnd();
      if (status !== undefined) throw new Error(`"${line}" failed in the guest (exit ${status}): ${text}`);
    }
    throw silence();
  } finally {
    clearTimeout(timer);
    relay.stdin.end();
  }
}
