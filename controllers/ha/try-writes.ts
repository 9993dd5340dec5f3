import { classify } from "../../lib/errors.ts";
import type { KubeApi, Write } from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { execute } from "../runtime/index.ts";

/**
 * Executes writes whose failure is only logged, because the CRM plans them again at its next evaluation.
 * @param hasTime once it returns false, the remaining writes are left to that evaluation
 * @returns whether all succeeded
 */
export async function tryWrites(
  { client, log }: { readonly client: KubeApi; readonly log: Logger },
  writes: readonly Write[],
  signal: AbortSignal,
  hasTime = (): boolean => true,
): Promise<boolean> {
  let isWritten = true;
  for (const write of writes) {
    if (signal.aborted || !hasTime()) return false;
    try {
      await execute(client, write, { signal });
    } catch (error) {
      const { reason, message } = classify(error);
      log.warn({ reason }, message);
      isWritten = false;
    }
  }
  return isWritten;
}
