import { systemClock } from "../clock.ts";

const LIMIT_MS = 60_000;
const PAUSE_MS = 100;

/** Repeats an attempt for a minute while its error matches `transient`. Any other error is thrown at once. */
export async function retryWhile<T>(transient: RegExp, attempt: () => Promise<T>): Promise<T> {
  for (const deadline = systemClock.elapsedMs() + LIMIT_MS; ; await systemClock.sleep(PAUSE_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (systemClock.elapsedMs() > deadline || !transient.test(String(error))) throw error;
    }
  }
}
