import { type Entries, type Maps, overMaps, topologyOf } from "./maps.ts";

export interface CmapEntries {
  config: Entries;
  statistics: Entries;
}

const OWN_ID = "runtime.votequorum.this_node_id";
const SINGLE = [
  "totem.cluster_name",
  "totem.config_version",
  "totem.transport",
  "totem.crypto_cipher",
  "totem.crypto_hash",
  "runtime.config.totem.token",
  "runtime.config.totem.consensus",
];
const MEMBER = ["status", "config_version"];
const LINK = ["enabled", "connected", "latency_samples", "latency_ave", "down_count"];

/** Creates a reader of corosync's configuration and link statistics. @throws CorosyncError, LibraryMissing */
export const cmapLibrary = (): (() => Promise<CmapEntries>) => overMaps(readMaps);

async function readMaps(maps: Maps): Promise<CmapEntries> {
  const config = await maps.config(SINGLE);
  const nodelist = await maps.nodelist();
  const { ids, links } = topologyOf(nodelist);
  const members = await maps.config(ids.flatMap((id) => MEMBER.map((name) => `runtime.members.${id}.${name}`)));
  const [[, own] = []] = await maps.config([OWN_ID]);
  const wanted = ids
    .filter((id) => id !== own)
    .flatMap((id) => links.flatMap((link) => LINK.map((name) => `stats.knet.node${id}.link${link}.${name}`)));
  return { config: [...config, ...nodelist, ...members], statistics: await maps.statistics(wanted) };
}
