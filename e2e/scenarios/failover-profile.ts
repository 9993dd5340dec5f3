import { FAST_FAILOVER } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/** What a failover profile adds to the spec of a Cluster. @throws QuorateError InvalidOption */
export function profileTimings(name = process.env.QUORATE_FAILOVER ?? "default"): object {
  if (name === "fast") return FAST_FAILOVER;
  if (name === "default") return {};
  throw new QuorateError("InvalidOption", `there is no failover profile "${name}"; give fast or default`);
}
