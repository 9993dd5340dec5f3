/**
 * Installs Quorate without pods: the agents are systemd units, and the controllers run beside the API server. Kubelets
 * and controllers in User-mode Linux would leave two cores no time for guests.
 */
import { copyFileSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { copyRestic, makeProgramFolder } from "../../../hack/image/index.ts";
import { type Lab, run } from "../../lab/index.ts";
import { NAMESPACE } from "../../lab/installed/index.ts";
import { ensureBinaries } from "../../tools/index.ts";

const CHECKOUT = resolve(import.meta.dirname, "../../..");
const SYSTEM = "--namespace=quorate-system";
const CONTROLLERS_LOG = "controllers.log";
const PATIENT = { timeoutMs: 300_000 };

const INSTALL_AGENT = `cp -rT --remove-destination /srv/shared/program /usr/lib/quorate
cp /srv/shared/quorate-agent.service /etc/systemd/system
sed -i 's|^exec |LD_PRELOAD=$bin/../fork.so &|' /usr/lib/quorate/bin/quorate
install -D -m 0600 "/srv/shared/$0.kubeconfig" /etc/quorate/kubeconfig
systemctl enable quorate-agent; sync; systemctl restart quorate-agent`;

export async function installControllers(lab: Lab): Promise<void> {
  const { helm } = await ensureBinaries(["helm"]);
  const chart = [
    "quorate",
    join(CHECKOUT, "charts/quorate"),
    SYSTEM,
    "--create-namespace",
    "--set=image.repository=unused",
  ];
  await run([helm, "upgrade", "--install", ...chart, `--kubeconfig=${lab.kubeconfig}`], PATIENT);
  const [program, kubeconfig] = [join(lab.shared, "program"), join(lab.shared, "controllers.kubeconfig")];
  await makeProgramFolder(program);
  await copyRestic(program);
  await run(["gcc", "-shared", "-o", join(program, "fork.so"), join(import.meta.dirname, "fork.S")]);
  copyFileSync(join(CHECKOUT, "hack/packaging/quorate-agent.service"), join(lab.shared, "quorate-agent.service"));
  copyFileSync(lab.controlPlane.kubeconfig, kubeconfig);
  const token = await lab.kubectl(["create", "token", "quorate-controllers", SYSTEM, "--duration=24h"]);
  const config = (...args: string[]) => lab.kubectl(["config", `--kubeconfig=${kubeconfig}`, ...args]);
  await config("set-credentials", "controllers", `--token=${token.trim()}`);
  await config("set-context", "--current", "--user=controllers");
  // The loop ends with the lab.
  const loop = 'while :; do "$@"; sleep 1; done';
  const command = [join(program, "bin/quorate"), "controllers", `--kubeconfig=${kubeconfig}`];
  const log = join(lab.shared, CONTROLLERS_LOG);
  await lab.run("setsid", ["--fork", "sh", "-c", `exec </dev/null >>"$0" 2>&1; ${loop}`, log, ...command]);
}

/** Starts the host's agent for the cluster in that namespace. */
export async function installAgent(lab: Lab, host: string, namespace = NAMESPACE): Promise<void> {
  const server = /server: (\S+)/.exec(readFileSync(lab.controlPlane.kubeconfig, "utf8"))?.[1] ?? "";
  const args = ["host-config", host, "-n", namespace, "--server", server, "--kubeconfig", lab.kubeconfig];
  rmSync(join(lab.shared, `${host}.kubeconfig`), { force: true });
  await run([join(CHECKOUT, "bin/kubectl-quorate"), ...args], { ...PATIENT, cwd: lab.shared });
  await lab.host(host).run("sh", ["-ec", INSTALL_AGENT, host], PATIENT);
}

/** The end of the logs of the controllers and of each agent. */
export async function lastLogs(lab: Lab): Promise<string> {
  const controllers = readFileSync(join(lab.shared, CONTROLLERS_LOG), "utf8").split("\n").slice(-40);
  const agents = lab.hosts.map((host) => host.output("journalctl", ["-u", "quorate-agent", "-n", "40"]).catch(String));
  return [...controllers, ...(await Promise.all(agents))].join("\n");
}
