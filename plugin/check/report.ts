/** Builds and renders the report of `kubectl quorate check` from the hosts' results. Pure. */
import ipaddr from "ipaddr.js";
import type { Finding, HostCheck } from "../../agent/reports/host-check/index.ts";
import type { ClusterLink } from "../../crds/index.ts";
import { usageError } from "../shared/failures.ts";
import type { Style } from "../shared/palette.ts";
import { addressesIn, type Hosts, sharedNetworks } from "./networks.ts";

export interface CheckReport {
  /** The findings per host. `ready`: no prerequisite is missing. */
  readonly hosts: readonly { readonly name: string; readonly ready: boolean; readonly findings: readonly Finding[] }[];
  /**
   * Whether Kubernetes' control plane survives the loss of a host. Present only if it runs on the hosts or in guests.
   */
  readonly controlPlane?: Finding;
}

/**
 * Combines the hosts' prerequisite checks into one report.
 * @param links the planned Cluster's corosync links; without them, it lists the networks that all hosts share
 * @throws QuorateError Usage
 */
export function checkReport(
  answers: ReadonlyMap<string, HostCheck | string>,
  links?: readonly ClusterLink[],
  controlPlane?: Finding,
): CheckReport {
  const answered = new Map([...answers].filter((each): each is [string, HostCheck] => typeof each[1] !== "string"));
  const networks = shared(answered);
  const hosts = [...answers].map(([name, answer]) => {
    const findings: readonly Finding[] =
      typeof answer === "string"
        ? [{ check: "agent", result: "Missing", message: answer }]
        : [...answer.findings, ...(links?.flatMap((link, index) => onLink(answer, link, index)) ?? [networks])];
    return { name, ready: findings.every(({ result }) => result !== "Missing"), findings };
  });
  return {
    hosts: hosts.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })),
    ...(controlPlane && { controlPlane }),
  };
}

function onLink(host: HostCheck, { number, network, optional }: ClusterLink, index: number): Finding[] {
  if (network === undefined) return [];
  const check = `link ${number ?? index}`;
  if (!ipaddr.isValidCIDR(String(network)))
    throw usageError(`${check} of the Cluster has the network "${network}"; write it as in 10.6.0.0/24`);
  const own = addressesIn(host.addresses, network);
  if (own.length === 1) return [{ check, result: "OK", message: own.join() }];
  const choose = "set spec.links[].address of the ClusterNode";
  if (own.length > 1)
    return [{ check, result: "Warning", message: `it has ${own.join(" and ")} in ${network}; ${choose}` }];
  return [
    {
      check,
      result: optional ? "Warning" : "Missing",
      message: `it has no address in ${network}; add one, or ${choose}`,
    },
  ];
}

function shared(all: Hosts): Finding {
  const { networks, leftOut } = sharedNetworks(all);
  const check = "networks";
  const who = all.size === 1 ? "it is" : "all hosts are";
  if (networks.length >= 2) return { check, result: "OK", message: `${who} in ${networks.join(", ")}` };
  const message =
    networks.length === 1
      ? `${who} only in ${networks[0]}; add a second network, over another switch`
      : "the hosts share no network; give each ClusterNode its address in spec.links, and the hosts routes to each other";
  return { check, result: "Warning", message: [message, ...leftOut].join("; ") };
}

export function showCheck({ hosts, controlPlane }: CheckReport, { colours }: Style): string {
  const paints = { OK: colours.good, Warning: colours.warn, Missing: colours.bad };
  const subjects = [...hosts, ...(controlPlane ? [{ name: "Kubernetes", findings: [controlPlane] }] : [])];
  const width = Math.max(...subjects.flatMap(({ findings }) => findings.map(({ check }) => check.length)));
  const blocks = subjects.map(({ name, findings }) => {
    const lines = findings.map(
      ({ check, result, message }) => `  ${paints[result](result.padEnd(7))}  ${check.padEnd(width)}  ${message}`,
    );
    return [colours.strong(name), ...lines].join("\n");
  });
  const unready = hosts.filter(({ ready }) => !ready).map(({ name }) => name);
  const hasWarnings = subjects.some(({ findings }) => findings.some(({ result }) => result === "Warning"));
  const complete = hasWarnings
    ? colours.warn("Nothing is missing, but see the warnings.")
    : colours.good("Nothing is missing.");
  const verdict =
    unready.length === 0
      ? `${complete} Ports and packet sizes are checked when a host joins.`
      : colours.bad(`Something is missing on ${unready.join(", ")}.`);
  return `${[...blocks, verdict].join("\n\n")}\n`;
}
