/** Hosts of a lab with Pacemaker, and SBD without a shared disk, as Debian has them. Nothing of Quorate runs there. */
import { writeFileSync } from "node:fs";
import { QDEVICE_SYNC_TIMEOUT_MS, QDEVICE_TIMEOUT_MS } from "../../controllers/ha/step/index.ts";
import { type Lab, type LabHost, waitFor } from "../lab/index.ts";
import { nodeList } from "../scenarios/lab-corosync.ts";

export const PACEMAKER_PACKAGES = ["pacemaker", "pacemaker-cli-utils", "sbd"];

/** The hosts of a lab that form the cluster. */
export interface Members extends Pick<Lab, "name" | "hosts"> {
  /** Another host of the lab, which runs corosync-qnetd. */
  readonly arbiter?: LabHost | undefined;
}

const SETTLED_WITHIN_MS = 180_000;
const COMMAND_MS = 60_000;

/**
 * The only changes to the packages' defaults, including /etc/default/sbd:
 * - Without `stonith-watchdog-timeout`, Pacemaker does not rely on watchdogs. -1 means twice SBD's timeout.
 * - `resource-stickiness` prevents failback, so that all runs begin alike. `pcs cluster setup` also sets 1.
 */
const SETTINGS = [
  ["--type=crm_config", "--name=stonith-watchdog-timeout", "--update=-1"],
  ["--type=rsc_defaults", "--name=resource-stickiness", "--update=1"],
];

/**
 * Makes the hosts of a lab with `PACEMAKER_PACKAGES` one cluster that runs these services.
 * @param units by the ids of their resources, without `.service`
 * @param home the host that all of them prefer
 */
export async function startPacemaker(
  lab: Members,
  units: Readonly<Record<string, string>>,
  home?: string,
): Promise<void> {
  for (const host of lab.hosts) writeFileSync(host.diskPath("/etc/corosync/corosync.conf"), corosyncConfiguration(lab));
  await lab.arbiter?.run("systemd-run", ["--quiet", "corosync-qnetd", "-f", "-s", "off"]);
  await Promise.all(lab.hosts.map((host) => joinPacemaker(lab, host)));
  await untilSettled(lab);
  const [first] = lab.hosts;
  for (const setting of SETTINGS) await first?.run("crm_attribute", setting, { timeoutMs: COMMAND_MS });
  const set = (scope: string, xml: string) =>
    first?.run("cibadmin", ["--replace", `--scope=${scope}`, `--xml-text=<${scope}>${xml}</${scope}>`], {
      timeoutMs: COMMAND_MS,
    });
  if (home !== undefined)
    await set("constraints", `<rsc_location id="home" rsc-pattern=".*" node="${home}" score="100"/>`);
  const resources = Object.entries(units).map(([id, unit]) => `<primitive id="${id}" class="systemd" type="${unit}"/>`);
  await set("resources", resources.join(""));
  await untilSettled(lab);
}

/** Starts Pacemaker, corosync and SBD. They are not enabled at boot, so a reset host rejoins only by this call. */
export async function joinPacemaker({ arbiter }: Members, host: LabHost): Promise<void> {
  const units = ["pacemaker.service", ...(arbiter === undefined ? [] : ["corosync-qdevice.service"])];
  await host.run("systemctl", ["start", ...units], { timeoutMs: COMMAND_MS });
}

/** Waits until each host sees all of them online, and nothing is left to be started, stopped or moved. */
export async function untilSettled(lab: Members): Promise<void> {
  const seesAll = async (host: LabHost) => {
    const { stdout } = await host.run("crm_mon", ["--one-shot", "--output-as=xml"]);
    return [...stdout.matchAll(/ online="true"[^>]* pending="false" unclean="false"/g)].length === lab.hosts.length;
  };
  const allSeeAll = async () => (await Promise.all(lab.hosts.map(seesAll))).every(Boolean);
  await waitFor(allSeeAll, SETTLED_WITHIN_MS, "all hosts to be online for Pacemaker", { intervalMs: 1_000 });
  const wait = ["--wait", `--timeout=${SETTLED_WITHIN_MS / 1000}s`];
  await lab.hosts[0]?.run("crm_resource", wait, { timeoutMs: SETTLED_WITHIN_MS + COMMAND_MS });
}

/**
 * When Pacemaker last ordered this host to start the service, in seconds since 1970. All hosts of a lab have the
 * machine's clock.
 */
export async function lastOrder(host: LabHost): Promise<number> {
  const order = "--grep=Requesting local execution of start operation for tick";
  return Number.parseFloat(
    await host.output("journalctl", ["--unit=pacemaker", "--output=short-unix", "--quiet", "--lines=1", order]),
  );
}

/** Names and versions of the packages that decide how long a service is down. */
export async function pacemakerVersions(lab: Members): Promise<string> {
  const shown = await lab.hosts[0]?.output("dpkg-query", ["--show", "pacemaker", "sbd", "corosync"]);
  return (shown ?? "").replaceAll("\t", " ").replaceAll("\n", ", ");
}

/** The token's time-outs are corosync's own. */
function corosyncConfiguration(lab: Members): string {
  return `totem {
  version: 2
  cluster_name: ${lab.name}
  transport: knet
}
${nodeList(lab)}
quorum {
  provider: corosync_votequorum${lab.arbiter === undefined ? "" : qdevice(lab.arbiter)}
}
logging {
  to_syslog: yes
}
`;
}

/** Uses Quorate's QDevice timeouts. With the defaults, SBD requires a watchdog timeout above 30 s. */
function qdevice(arbiter: LabHost): string {
  return `
  device {
    model: net
    votes: 1
    timeout: ${QDEVICE_TIMEOUT_MS}
    sync_timeout: ${QDEVICE_SYNC_TIMEOUT_MS}
    net {
      host: ${arbiter.address(0)}
      algorithm: ffsplit
      tls: off
    }
  }`;
}
