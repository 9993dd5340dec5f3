import { execFile } from "node:child_process";
import type { Pod } from "../../lib/kube/index.ts";
import type { ConnectionFlags } from "./connection.ts";

const TIMEOUT_MS = 120_000;
const MOST_OUTPUT_BYTES = 256 * 2 ** 20;

export interface AgentOutput {
  readonly stdout: string;
  readonly stderr: string;
  /** Why `kubectl exec`, or the command in the agent's pod, failed; undefined on success. */
  readonly failure: string | undefined;
}

/** Runs `quorate` with these arguments in the pod of an agent, through `kubectl exec`. */
export function execInAgent(
  { metadata }: Pod,
  flags: ConnectionFlags,
  args: readonly string[],
  { input, extraMs = 0 }: { readonly input?: string; readonly extraMs?: number } = {},
): Promise<AgentOutput> {
  const where = (["context", "kubeconfig"] as const).flatMap((flag) =>
    flags[flag] === undefined ? [] : `--${flag}=${flags[flag]}`,
  );
  const pod = [`--namespace=${metadata.namespace}`, "--container=agent", metadata.name];
  const exec = ["exec", ...where, ...(input === undefined ? [] : ["--stdin"]), ...pod, "--", "quorate", ...args];
  return new Promise((resolve) => {
    const limits = { timeout: TIMEOUT_MS + extraMs, maxBuffer: MOST_OUTPUT_BYTES };
    const child = execFile("kubectl", exec, limits, (error, stdout, stderr) => {
      const cause =
        error?.code === "ENOENT"
          ? "kubectl is not on the PATH"
          : stderr.trim() || `no answer within ${limits.timeout / 1000} s`;
      resolve({ stdout, stderr, failure: error === null ? undefined : cause });
    });
    // Ignore EPIPE on the stdin of a `kubectl exec` that exits early. Its exit status reports the failure.
    child.stdin?.on("error", () => undefined).end(input);
  });
}
