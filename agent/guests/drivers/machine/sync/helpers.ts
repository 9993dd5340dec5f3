/** Runs the socat relays and NBD servers of synchronous replication in systemd units, which outlive the agent. */
import type { Clock } from "../../../../../lib/clock.ts";
import { QuorateError } from "../../../../../lib/errors.ts";
import type { Host } from "../../../../host/index.ts";
import { PSK_USER } from "../../../../peer/index.ts";
import type { GuestKey } from "../../driver.ts";
import { guestId, runtimeFolder } from "../../names.ts";
import { HostUnits, hasEnded } from "../../units.ts";
import { pollUntil } from "../answer-within.ts";
import type { HostConfinement } from "../confinement.ts";
import { asUser } from "../guest-user.ts";

export const TIMEOUT_MS = 30_000;
export const CREDENTIALS = "sync-tls";

export interface HelperParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly confinement: HostConfinement;
}

/** Starts a synchronous copy's socat relay or NBD server in a sandboxed systemd unit, which cannot be restarted. */
export async function startHelper(
  { host, confinement }: HelperParts,
  key: GuestKey,
  unit: { name: string; user: number; command: readonly string[]; properties?: readonly string[] },
): Promise<void> {
  const folder = runtimeFolder(key);
  const { properties } = await confinement.of({ writes: [folder], root: false });
  // Do not log to the guest's folder: a compromised QEMU could plant a symlink there, which systemd would follow.
  await new HostUnits(host).start({
    name: unit.name,
    description: `Synchronous replication of Quorate guest ${guestId(key)}`,
    folder,
    properties: [...properties, "CollectMode=inactive-or-failed", "RefuseManualStop=yes", ...(unit.properties ?? [])],
    command: [...asUser(unit.user), ...unit.command],
  });
}

export async function killHelpers({ host, clock }: HelperParts, names: readonly string[]): Promise<void> {
  const units = new HostUnits(host);
  const haveEnded = async () => {
    const states = await units.statuses(names);
    const left = names.filter((name) => !hasEnded(states.get(name)));
    await Promise.all(left.map((name) => units.kill(name, "SIGKILL")));
    return left.length === 0;
  };
  if (!(await pollUntil(clock, haveEnded, TIMEOUT_MS)))
    throw new QuorateError("StopFailed", `${names.join(", ")} does not end; it may wait for a disk`);
}

/**
 * Writes a temporary TLS pre-shared key for NBD into the guest's folder, so that no QEMU needs the node's own key.
 * @returns the arguments of QMP's `object-add` for these credentials, except `endpoint`
 */
export async function writeKey(host: Host, key: GuestKey, user: number, secret: string) {
  const [command = "", ...args] = [...asUser(user), "dd", "status=none", `of=${runtimeFolder(key)}/keys.psk`];
  await host.run(command, args, { timeoutMs: TIMEOUT_MS, input: `${PSK_USER}:${secret}\n` });
  return { "qom-type": "tls-creds-psk", id: CREDENTIALS, dir: "." };
}
