import { waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";

const DEADLINE_MS = 300_000;

/** Types into `kubectl quorate console` as a person does: each line when the answer to the one before has come. */
export async function atConsole(
  installed: Installed,
  guest: string,
  dialog: readonly (readonly [line: string, answer: RegExp])[],
): Promise<void> {
  const child = installed.startPlugin(["console", guest, "--wait"], { timeout: DEADLINE_MS * dialog.length });
  let shown = "";
  for (const output of [child.stdout, child.stderr]) output.on("data", (data) => (shown += String(data)));
  try {
    for (const [line, answer] of dialog) {
      shown = "";
      child.stdin.write(`${line}\n`);
      await waitFor(
        () => answer.test(shown) || child.nodeChildProcess.exitCode !== null,
        DEADLINE_MS,
        `${answer}`,
      ).catch(() => {});
      if (!answer.test(shown)) throw new Error(`the console of ${guest} did not show ${answer}, but: ${shown}`);
    }
  } finally {
    child.stdin.end();
    await child;
  }
}
