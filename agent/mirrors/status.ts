/** What an agent writes into the status of GuestMirrors and ClusterPeers. */
import { classify } from "../../lib/errors.ts";

const LONGEST_MESSAGE = 1000;

/** Sanitizes an error for a status field, because its reason and message may come from a peer. */
export function failureOf(error: unknown): { reason: string; message: string } {
  const { reason, message } = classify(error);
  return {
    reason: /^[A-Z][A-Za-z0-9]{0,62}$/.test(reason) ? reason : "ProtocolError",
    message: message.slice(0, LONGEST_MESSAGE),
  };
}
