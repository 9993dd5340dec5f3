import type { Host } from "../../host/index.ts";

export const NEEDRESTART_PATH = "/etc/needrestart/conf.d/quorate.conf";

const CONTENT = String.raw`# Written by Quorate, which replaces any change.
# needrestart lists these units after an update, and does not restart them. A restart would cut the power of a machine, or risk the host's quorum.
$nrconf{override_rc}{qr(^quorate-(guest-|tpm-|keeper\.|shutdown\.))} = 0;
$nrconf{override_rc}{qr(^corosync(-qdevice)?(\.service)?$)} = 0;
`;

/** Keeps needrestart from restarting guests, corosync and the keeper after upgrades, even if it is installed later. */
export async function exemptFromNeedrestart(host: Host): Promise<void> {
  if ((await host.readFile(NEEDRESTART_PATH))?.toString() === CONTENT) return;
  await host.writeFileAtomic(NEEDRESTART_PATH, CONTENT, { mode: 0o644 });
}
