import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { promisify } from "node:util";
import { ensureBinaries, processLives } from "../../../../e2e/tools/index.ts";
import { systemClock } from "../../../clock.ts";
import { QuorateError } from "../../../errors.ts";
import { writeKubeconfig } from "./kubeconfig.ts";
import { type KubectlOptions, type KubectlResult, runKubectl } from "./kubectl.ts";
import { issueClientCertificate, type KeyedCertificate } from "./pki.ts";
import { endProcesses, lastLines, signalProcess, startServer } from "./processes.ts";
import { type ControlPlaneRecord, readRecord, removeControlPlane, writeRecord } from "./record.ts";
import { layout, type ServerName, serverArguments, serverNames } from "./servers.ts";

const READY_TIMEOUT_MS = 90_000;
const STORE_TIMEOUT_MS = 60_000;

export interface User {
  name: string;
  groups?: readonly string[];
  /** The certificate's validity; default five years. A new kubeconfig for the same user overwrites the previous one. */
  valid?: { notBefore: Date; notAfter: Date };
}

/** A running Kubernetes API, and what a test may do to it. */
export interface ControlPlane extends AsyncDisposable {
  readonly name: string;
  readonly url: string;
  /** Path of the kubeconfig of an administrator (group system:masters). */
  readonly kubeconfig: string;
  /** Paths of `kubectl` and of the servers. */
  readonly binaries: Readonly<Record<string, string>>;
  /** Runs kubectl as the administrator, or with another kubeconfig. */
  kubectl(args: readonly string[], options?: KubectlOptions): Promise<KubectlResult>;
  /** Writes a kubeconfig for this user, who has no permissions until RBAC grants some, and returns its path. */
  kubeconfigFor(user: User): Promise<string>;
  /** Stops the API server, which breaks its connections. `SIGTERM` (default) allows a graceful shutdown. */
  stopApiServer(signal?: "SIGTERM" | "SIGKILL"): Promise<void>;
  /** Restarts the API server with the same address and data, and waits until it is ready. */
  startApiServer(): Promise<void>;
  /** Freezes the API server: connections stay open and nothing answers. */
  pauseApiServer(): void;
  resumeApiServer(): void;
  /** Stops all servers and removes their data. */
  stop(): Promise<void>;
}

/** A control plane of this machine, run by this process or another. */
export class LocalControlPlane implements ControlPlane {
  readonly name: string;
  readonly url: string;
  readonly kubeconfig: string;
  readonly binaries: Readonly<Record<string, string>>;
  readonly folder: string;
  readonly #record: ControlPlaneRecord;

  constructor(record: ControlPlaneRecord) {
    this.name = record.name;
    this.url = record.url;
    this.folder = record.folder;
    this.kubeconfig = layout(record.folder).kubeconfig;
    this.binaries = record.binaries;
    this.#record = record;
  }

  /** The path of the API server's audit log, if auditing is enabled. */
  get auditLog(): string | undefined {
    return this.#record.audit ? layout(this.folder).auditLog : undefined;
  }

  get etcdUrl(): string {
    return `http://127.0.0.1:${this.#record.network.etcdPort}`;
  }

  /** The PEM certificate of this control plane's CA, which kubelets need. */
  get authority(): string {
    return readFileSync(layout(this.folder).certificate("ca"), "utf8");
  }

  kubectl(args: readonly string[], options: KubectlOptions = {}): Promise<KubectlResult> {
    const { network, binaries } = this.#record;
    const target = {
      kubectl: binaries.kubectl ?? "kubectl",
      kubeconfig: this.kubeconfig,
      commandPrefix: network.commandPrefix,
      cacheFolder: layout(this.folder).kubectlCache,
    };
    // The API server resets the stream when a handler aborts, and kubectl does not repeat that read.
    return runKubectl(target, args, options).catch((error: Error) => {
      if (args[0] !== "get" || !error.message.includes("INTERNAL_ERROR; received from peer")) throw error;
      const panic = /.*panic(.*\n){1,40}/.exec(readFileSync(layout(this.folder).log("kube-apiserver"), "utf8"));
      process.emitWarning(`${error.message}; repeating it once\n${panic?.[0] ?? ""}`);
      return runKubectl(target, args, options);
    });
  }

  async kubeconfigFor(user: User): Promise<string> {
    const files = layout(this.folder);
    // Processes that share a control plane must not write the same file.
    const key = createHash("sha256")
      .update(JSON.stringify([user.name, user.groups, process.pid]))
      .digest("hex")
      .slice(0, 12);
    const file = join(files.kubeconfigs, key);
    const authority: KeyedCertificate = { certificate: this.authority, key: readFileSync(files.key("ca"), "utf8") };
    const subject = { commonName: user.name, organizations: user.groups ?? [] };
    mkdirSync(files.kubeconfigs, { recursive: true, mode: 0o700 });
    writeKubeconfig(
      file,
      { name: this.name, url: this.url, authority: this.authority },
      await issueClientCertificate(authority, subject, user.valid),
    );
    return file;
  }

  async stopApiServer(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    const running = this.#server("kube-apiserver");
    if (running !== undefined) await endProcesses([running], signal);
  }

  async startApiServer(): Promise<void> {
    const running = this.#server("kube-apiserver");
    if (running === undefined || !processLives(running)) this.startServer("kube-apiserver");
    await this.ready();
  }

  /** Saves a snapshot of etcd to a file. */
  async saveStore(file: string): Promise<void> {
    const { network } = this.#record;
    const { etcdctl } = await ensureBinaries(["etcdctl"]);
    const [program = "", ...args] = [
      ...network.commandPrefix,
      etcdctl,
      `--endpoints=${this.etcdUrl}`,
      ...["snapshot", "save", file],
    ];
    await promisify(execFile)(program, args, { timeout: STORE_TIMEOUT_MS });
  }

  /** Restores etcd from a file written by `saveStore`, and restarts all servers. */
  async restoreStore(file: string): Promise<void> {
    const { etcdutl } = await ensureBinaries(["etcdutl"]);
    const restore = ["snapshot", "restore", file, `--data-dir=${await this.#removeStore()}`];
    await promisify(execFile)(etcdutl, restore, { timeout: STORE_TIMEOUT_MS });
    await this.startAll();
  }

  /** Starts all servers again with an empty etcd. Addresses and certificates stay. */
  async wipeStore(): Promise<void> {
    await this.#removeStore();
    await this.startAll();
  }

  /** Stops all servers. @returns the folder that had the data of etcd */
  async #removeStore(): Promise<string> {
    const { etcdData } = layout(this.folder);
    for (const name of serverNames(this.#record.cluster).reverse()) {
      const running = this.#server(name);
      if (running !== undefined) await endProcesses([running], "SIGTERM");
    }
    writeRecord({ ...(readRecord(this.name) ?? this.#record), servers: {} });
    rmSync(etcdData, { recursive: true, force: true });
    return etcdData;
  }

  pauseApiServer(): void {
    const running = this.#server("kube-apiserver");
    if (running !== undefined) signalProcess(running, "SIGSTOP");
  }

  resumeApiServer(): void {
    const running = this.#server("kube-apiserver");
    if (running !== undefined) signalProcess(running, "SIGCONT");
  }

  async stop(): Promise<void> {
    await removeControlPlane(this.name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Starts one server and records it. */
  startServer(server: ServerName): void {
    const { folder, network, binaries, owner, audit, apiServerFlags = [] } = this.#record;
    const args = serverArguments(server, folder, network, audit);
    if (server === "kube-apiserver") args.push(...apiServerFlags);
    const command = [...network.commandPrefix, binaries[server] ?? server, ...args];
    const started = startServer(server, command, layout(folder).log(server), { detached: owner === undefined });
    const servers = { ...(readRecord(this.name) ?? this.#record).servers, [server]: started };
    writeRecord({ ...this.#record, servers });
  }

  /** Starts all servers, and waits until the control plane is usable. */
  async startAll(): Promise<void> {
    this.startServer("etcd");
    this.startServer("kube-apiserver");
    await this.ready();
    if (!this.#record.cluster) return;
    // Start these after the API server is ready, because they retry it only at long intervals.
    this.startServer("kube-controller-manager");
    this.startServer("kube-scheduler");
    // Pods are refused until the default ServiceAccount exists.
    await this.#until("/api/v1/namespaces/default/serviceaccounts/default");
  }

  /**
   * Waits until the API server is ready and the namespace "default" exists.
   *
   * @throws QuorateError `environment` with the end of the log when a server ends meanwhile or it takes 90 s.
   */
  async ready(): Promise<void> {
    await this.#until("/readyz");
    await this.#until("/api/v1/namespaces/default");
  }

  async #until(path: string): Promise<void> {
    const started = systemClock.elapsedMs();
    while (!(await this.#answers(path))) {
      this.#requireRunning();
      if (systemClock.elapsedMs() - started > READY_TIMEOUT_MS) {
        throw this.#notReady("kube-apiserver", `does not answer "GET ${path}" within ${READY_TIMEOUT_MS / 1000} s`);
      }
      await systemClock.sleep(100);
    }
  }

  /** Whether a GET of the path succeeds. kubectl is slow, so it is used only to enter another network namespace. */
  async #answers(path: string): Promise<boolean> {
    if (this.#record.network.commandPrefix.length > 0) {
      await systemClock.sleep(200);
      const asked = this.kubectl(["--request-timeout=5s", "get", `--raw=${path}`], { timeoutMs: 10_000 });
      return asked.then(
        () => true,
        () => false,
      );
    }
    const files = layout(this.folder);
    const identity = { cert: readFileSync(files.certificate("admin")), key: readFileSync(files.key("admin")) };
    const options = { ...identity, ca: this.authority, agent: false, signal: AbortSignal.timeout(5_000) };
    return new Promise((resolve) => {
      get(`${this.url}${path}`, options, (response) => resolve(response.resume().statusCode === 200)).on("error", () =>
        resolve(false),
      );
    });
  }

  #requireRunning(): void {
    for (const [name, identity] of Object.entries(readRecord(this.name)?.servers ?? {})) {
      if (!processLives(identity)) throw this.#notReady(name, "ended");
    }
  }

  #notReady(server: string, what: string): QuorateError {
    const log = layout(this.folder).log(server);
    return new QuorateError(
      "ControlPlaneNotReady",
      `${server} of control plane "${this.name}" ${what}; its last lines:\n${lastLines(log)}`,
    );
  }

  #server(name: ServerName) {
    return (readRecord(this.name) ?? this.#record).servers[name];
  }
}
