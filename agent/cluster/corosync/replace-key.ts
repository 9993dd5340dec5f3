import type { WantedKey } from "../../../crds/index.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Host } from "../../host/index.ts";
import { summarizeConf } from "./conf-text.ts";
import { AUTHKEY_PATH, CONF_PATH } from "./config-file.ts";
import { classifyConf } from "./present-conf.ts";
import type { Quorum } from "./quorum.ts";

export interface KeyToReplace {
  /** The corosync.conf that the controllers have published. */
  readonly conf: string;
  /** The corosync key that the controllers have published. */
  readonly authkey: Uint8Array;
  readonly wanted: WantedKey | undefined;
  readonly quorum: Quorum;
}

/**
 * Replaces /etc/corosync/authkey during a key rotation. Corosync rereads that file at each reload, so no agent reloads
 * corosync until all hosts have the new key. The members then switch keys together, with the next corosync.conf.
 *
 * A host that missed the rotation cannot communicate with the others. It gets the new key once it has no quorum. Any
 * other unexpected key is left in place, and `applyConfig` then fails.
 *
 * @returns whether corosync is cut off by an old key, and so may load corosync.conf without quorum
 */
export async function replaceKey(host: Host, change: KeyToReplace, log: Logger): Promise<boolean> {
  const { conf, authkey, wanted, quorum } = change;
  const here = await host.readFile(AUTHKEY_PATH);
  if (here === undefined || wanted === undefined) return false;
  const isAlone = quorum.state === "Running" && !quorum.quorate;
  const wasAway = (isAlone || quorum.state === "Stopped") && (await isOlder(host, conf, wanted.configVersion ?? 0));
  if (!here.equals(authkey) && (wasAway || fingerprintOf(here) === wanted.replaces)) {
    await host.writeFileAtomic(AUTHKEY_PATH, authkey, { mode: 0o400 });
    log.info(
      { fingerprint: wanted.fingerprint },
      "the key of corosync was replaced, because that of the cluster is rotated",
    );
  }
  return isAlone && wasAway;
}

/** Whether Quorate wrote the host's corosync.conf for this cluster, with a config_version below `version`. */
async function isOlder(host: Host, published: string, version: number): Promise<boolean> {
  const present = classifyConf((await host.readFile(CONF_PATH))?.toString());
  if (present.kind !== "Own" || present.summary === undefined) return false;
  const { clusterName, configVersion } = present.summary;
  try {
    return clusterName === summarizeConf(published).clusterName && configVersion < version;
  } catch {
    // The published corosync.conf is invalid. `applyConfig` reports that later.
    return false;
  }
}
