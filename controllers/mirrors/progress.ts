/** One guest of a Promotion: what its step is given, and what it returns. Pure. */
import type { GuestMirror, PromotedGuest, Promotion } from "../../crds/index.ts";
import type { Write } from "../../lib/kube/index.ts";
import type { Work } from "../runtime/index.ts";
import type { PromotionRequest } from "./record.ts";
import type { Site } from "./site.ts";

/**
 * A Promotion that was applied before its guests arrived must not lie in wait. Nor does one guest hold up the others
 * for longer.
 */
export const PATIENCE_MS = 600_000;

export interface Turn {
  /** What must happen before the peer stops the guest. Undefined: nothing. */
  readonly stopsAfter: string | undefined;
  readonly mayStart: boolean;
}

export interface Progress {
  readonly entry: PromotedGuest;
  readonly promotionRequest?: PromotionRequest;
  /** To be written before the record. */
  readonly writes?: readonly Write[];
  /** After `writes`. A refusal of these does not fail the promotion. */
  readonly jobs?: readonly Work[];
}

export interface Case {
  readonly site: Site;
  readonly promotion: Promotion;
  readonly record: GuestMirror;
  readonly entry: PromotedGuest;
  readonly turn: Turn;
}

export function now(
  entry: PromotedGuest,
  phase: PromotedGuest["phase"],
  reason: string,
  message: string,
  dataTime?: string,
): PromotedGuest {
  return { ...entry, phase, reason, message: message.slice(0, 1024), ...(dataTime && { dataTime }) };
}

export function failed(entry: PromotedGuest, reason: string, message: string): PromotedGuest {
  return now(entry, "Failed", reason, message);
}
