/** The parameters of a fence device, as its fence agent reads them from standard input. */
import { FENCE_DEVICES_SECRET, type FenceDevice } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Secret } from "../../../lib/kube/index.ts";

export interface DeviceParameters {
  readonly values: ReadonlyMap<string, string>;
  /** The values that must never appear in logs or messages. */
  readonly secrets: readonly string[];
}

/**
 * The fence agent parameters that a Secret may set: only credentials. Otherwise anyone who can write Secrets could
 * redirect a fence to a device that falsely reports "off", or choose a program that runs as root.
 */
const CREDENTIAL =
  /^(username|login|password|passwd|community|snmp[-_]priv[-_]passwd|hexadecimal[-_]kg|(api|auth|access|secret)?[-_]?(token|key))$/;
/** Fence agent parameters that the CRD forbids. Checked here too, because a ClusterNode may predate that rule. */
const FORBIDDEN =
  /^(action|option|missing[-_]as[-_]off|verbose.*|debug.*|ssh[-_]options|.*[-_](script|path)|passwd|password)$/;
const MAX_DELAY_SECONDS = 7;
const NAME = /^[a-z][a-z0-9_-]{0,62}$/;
/** Rejects line breaks in a value: a fence agent reads one parameter per line, so they could inject another. */
const ONE_LINE = /^[^\p{Cc}\u2028\u2029]*$/u;

/**
 * Merges a fence device's parameters with its credentials from the Secret, if that exists.
 * @param node the node that the device powers off
 * @throws QuorateError InvalidDevice, which names the parameter but never its value
 */
export function deviceParameters(node: string, device: FenceDevice, secret: Secret | undefined): DeviceParameters {
  const values = ownParameters(node, device);
  // Also redact credentials that are set in the ClusterNode's device parameters instead of the Secret.
  const secrets = [...values].flatMap(([name, value]) =>
    CREDENTIAL.test(name) && !/^(username|login)$/.test(name) ? value : [],
  );
  for (const [name, value] of credentialsIn(secret, node, device)) {
    values.set(name, value);
    secrets.push(value);
  }
  return { values, secrets: secrets.filter((value) => value !== "") };
}

function ownParameters(node: string, device: FenceDevice): Map<string, string> {
  const values = new Map(Object.entries(device.parameters ?? {}));
  for (const [name, value] of values)
    if (!NAME.test(name) || FORBIDDEN.test(name) || !ONE_LINE.test(value))
      throw new QuorateError(
        "InvalidDevice",
        `fence device ${device.name} of ${node}: parameter ${name.slice(0, 63)} cannot be set like this; correct spec.fencing.devices`,
      );
  // Reject a long `delay` parameter, which would make every power-off time out. The periodic checks of the fence device
  // would still pass, because fence agents do not delay the action `status`.
  if (Number(values.get("delay")) > MAX_DELAY_SECONDS)
    throw new QuorateError(
      "InvalidDevice",
      `fence device ${device.name} of ${node}: parameter delay is above ${MAX_DELAY_SECONDS} s; remove it, because hosts never fence each other at the same time`,
    );
  return values;
}

/** The device's credentials. A key `<node>.<device>.<parameter>` comes later, and overrides `<device>.<parameter>`. */
function credentialsIn(secret: Secret | undefined, node: string, device: FenceDevice): [string, string][] {
  const credentials: [string, string][] = [];
  for (const prefix of [`${device.name}.`, `${node}.${device.name}.`])
    for (const [key, data] of Object.entries(secret?.data ?? {})) {
      const name = key.startsWith(prefix) ? key.slice(prefix.length) : "";
      if (name === "" || name.includes(".")) continue;
      // Strip a final newline, which a Secret that was created from a file usually has.
      const value = Buffer.from(data, "base64")
        .toString("utf8")
        .replace(/\r?\n$/, "");
      if (!CREDENTIAL.test(name) || !ONE_LINE.test(value))
        throw new QuorateError(
          "InvalidDevice",
          `Secret ${FENCE_DEVICES_SECRET}: ${key} is no credential of one line; only names and passwords belong there, everything else into spec.fencing.devices`,
        );
      credentials.push([name, value]);
    }
  return credentials;
}

/** Formats a fence agent's stdin. Fence agents strip outer spaces and quotes, so values that have them are quoted. */
export function formatInput(action: string, values: ReadonlyMap<string, string>): string {
  const lines = [...values].map(([name, value]) => {
    const isKept = value === value.trim() && !/^".*"$/.test(value);
    return `${name}=${isKept ? value : `"${value}"`}`;
  });
  return `${[`action=${action}`, ...lines].join("\n")}\n`;
}
