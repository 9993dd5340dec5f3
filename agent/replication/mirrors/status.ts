/** What an agent writes into the status of GuestMirrors and ClusterPeers. */
import { classify } from "../../../lib/errors.ts";
import { isRecord } from "../../../lib/json.ts";

const LONGEST_MESSAGE = 1000;

/** The JSON merge patch that turns `old` into `wanted`. */
export function replacing(old: unknown, wanted: unknown): unknown {
  if (!isRecord(old) || !isRecord(wanted)) return wanted ?? null;
  const keys = new Set([...Object.keys(old), ...Object.keys(wanted)]);
  return Object.fromEntries([...keys].map((key) => [key, replacing(old[key], wanted[key])]));
}

/** Sanitizes an error for a status field, because its reason and message may come from a peer. */
export function failureOf(error: unknown): { reason: string; message: string } {
  const { reason, message } = classify(error);
  return {
    reason: /^[A-Z][A-Za-z0-9]{0,62}$/.test(reason) ? reason : "ProtocolError",
    message: message.slice(0, LONGEST_MESSAGE),
  };
}
