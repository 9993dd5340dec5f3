import {
  type ConfDescription,
  describeConf,
  isExample,
  readConf,
  WRITTEN_BY_QUORATE,
} from "../../../lib/corosync/conf/index.ts";
import { classify } from "../../../lib/errors.ts";
import { type ConfSummary, summarizeConf } from "./conf-text.ts";

/** Classifies a host's existing corosync.conf by who wrote it. */
export type PresentConf =
  /** corosync.conf defines no cluster: it is missing, empty, or the distribution's example. */
  | { readonly kind: "None" }
  /** Quorate wrote corosync.conf. `summary` is absent if the file is damaged. */
  | { readonly kind: "Own"; readonly summary?: ConfSummary }
  /** corosync.conf defines a cluster, and was written outside Quorate. */
  | {
      readonly kind: "Foreign";
      readonly clusterName?: string;
      readonly configVersion: number;
      /** A description of the configured cluster, for error messages. */
      readonly clusterDescription: string;
    };

export function classifyConf(text: string | undefined): PresentConf {
  if (text === undefined) return { kind: "None" };
  if (text.startsWith(WRITTEN_BY_QUORATE)) return ownConf(text);
  try {
    const conf = readConf(text);
    const description = describeConf(conf);
    if (conf.settings.size === 0 || isExample(description)) return { kind: "None" };
    const { clusterName, configVersion = 0 } = description;
    const name = clusterName === undefined ? {} : { clusterName };
    return { kind: "Foreign", ...name, configVersion, clusterDescription: describeCluster(description) };
  } catch (error) {
    const clusterDescription = `it cannot be parsed, not even by corosync: ${classify(error).message}`;
    return { kind: "Foreign", configVersion: 0, clusterDescription };
  }
}

function ownConf(text: string): PresentConf {
  try {
    return { kind: "Own", summary: summarizeConf(text) };
  } catch {
    return { kind: "Own" };
  }
}

const MOST_NODES = 8;

function describeCluster({ clusterName, configVersion, transport, nodes, links }: ConfDescription): string {
  const names = nodes.map(({ name, nodeId, addresses }) => {
    const called = name ?? addresses[0]?.address ?? "a node without a name";
    return nodeId === undefined ? called : `${called} (${nodeId})`;
  });
  const more = names.length > MOST_NODES ? ` and ${names.length - MOST_NODES} more` : "";
  const networks = links.flatMap(({ network }) => network ?? []);
  const where = networks.length === 0 ? "no nodes" : `hosts of ${networks.join(" and ")}`;
  return [
    clusterName === undefined ? "a cluster without a name" : `cluster "${clusterName}"`,
    ...(configVersion === undefined ? [] : [`version ${configVersion}`]),
    `transport ${transport}`,
    names.length === 0 ? where : `nodes ${names.slice(0, MOST_NODES).join(", ")}${more}`,
  ].join(", ");
}
