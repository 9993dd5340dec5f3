import { hostname } from "node:os";
import { parseArgs } from "node:util";
import type { ClusterStorage } from "../../../crds/index.ts";
import { localHost, podHost } from "../../host/index.ts";
import { hostAddresses } from "../status/index.ts";
import { checkHost, type HostCheck } from "./findings.ts";

const USAGE = `usage: quorate check [--json] [--storages JSON] [--node-name NAME] [--mode DaemonSet|SystemdUnit]

Reports what this host lacks for Quorate. Run it as root. Exit code 1: something is missing.
--storages is spec.storages of the planned Cluster. On each, a scratch volume is replicated and removed again.
"kubectl quorate check" runs this in the pod of each agent.
`;

export async function main(args: string[]): Promise<void> {
  const settings = settingsOf(args);
  if (settings === undefined || settings.help) {
    (settings ? process.stdout : process.stderr).write(USAGE);
    if (settings === undefined) process.exitCode = 64;
    return;
  }
  const host = settings.mode === "DaemonSet" ? podHost() : localHost();
  const { findings, ...resources } = await checkHost(host, settings.node, settings.storages);
  const addresses = hostAddresses().map(({ address }) => address);
  const report: HostCheck = { findings, addresses, ...resources };
  const lines = findings.map(({ check, result, message }) => `${result.padEnd(9)}${check}: ${message}`);
  process.stdout.write(`${settings.json ? JSON.stringify(report) : lines.join("\n")}\n`);
  if (findings.some(({ result }) => result === "Missing")) process.exitCode = 1;
}

interface Settings {
  readonly node: string;
  readonly mode: string;
  readonly storages: readonly ClusterStorage[];
  readonly json: boolean;
  readonly help: boolean;
}

/** Parses the arguments of `quorate check`. Undefined if they are invalid. */
function settingsOf(args: string[]): Settings | undefined {
  try {
    const { values } = parseArgs({
      args,
      options: {
        "node-name": { type: "string", default: hostname() },
        mode: { type: "string", default: "SystemdUnit" },
        storages: { type: "string", default: "[]" },
        json: { type: "boolean", default: false },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    const storages = JSON.parse(values.storages) as ClusterStorage[];
    const isValid =
      storages.every(({ name }) => typeof name === "string") && /^(DaemonSet|SystemdUnit)$/.test(values.mode);
    return isValid ? { ...values, node: values["node-name"], storages } : undefined;
  } catch {
    return undefined;
  }
}
