/** `quorate read-export`: prints a cluster's saved objects from a backup store. Read-only; needs no API server. */
import { randomUUID } from "node:crypto";
import { text } from "node:stream/consumers";
import { type BackupStore, oldestFirst } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { type Host, ownRelease, podHost } from "../../host/index.ts";
import { EXPORT_FILE } from "./exports.ts";
import { STATE } from "./parts.ts";
import { withRepository } from "./repository.ts";

const USAGE = `usage: quorate read-export

Prints an export from a BackupStore. "kubectl quorate export --from-store" runs this in the pod of an agent, and passes the store on standard input.
`;
/** Time limit of `quorate read-export`. Shorter than the timeout of the kubectl plugin, which runs that command. */
const TIMEOUT_MS = 100_000;

export interface ExportRequest {
  readonly store: Pick<BackupStore, "metadata" | "spec">;
  /** The data of the store's Secret, in base64. */
  readonly secret: Readonly<Record<string, string>>;
  /** Selects the newest export from before this time. */
  readonly beforeMs?: number | undefined;
}

export async function main(args: string[]): Promise<void> {
  if (args.length > 0) {
    const isHelp = args[0] === "--help" || args[0] === "-h";
    (isHelp ? process.stdout : process.stderr).write(USAGE);
    process.exitCode = isHelp ? 0 : 64;
    return;
  }
  const host = podHost();
  // Copy restic from this pod to the host, which has no restic of its own until it joins a cluster.
  const folder = `${STATE}/restic-${randomUUID()}`;
  try {
    const request = JSON.parse(await text(process.stdin)) as ExportRequest;
    await host.folders.make(folder, 0o700);
    await host.folders.copyIn(`${ownRelease().folder}/bin/restic`, `${folder}/restic`);
    const { yaml, summary } = await newestExport(host, `${folder}/restic`, request);
    process.stderr.write(`${summary}\n`);
    process.stdout.write(yaml);
  } catch (error) {
    // Do not print a JSON syntax error: it would quote the input, which contains the store's credentials.
    process.stderr.write(error instanceof SyntaxError ? USAGE : `${classify(error).message}\n`);
    process.exitCode = 1;
  } finally {
    await host.folders.remove(folder);
  }
}

/** Reads the newest export of the cluster's objects. @throws QuorateError BackupNotFound, or the store's error */
export function newestExport(
  host: Host,
  program: string,
  { store, secret: encoded, beforeMs = Infinity }: ExportRequest,
): Promise<{ yaml: string; summary: string }> {
  const { namespace = "", name } = store.metadata;
  const secret = Object.fromEntries(Object.entries(encoded).map(([key, value]) => [key, Buffer.from(value, "base64")]));
  const access = { host, program, store, secret, holder: "quorate", signal: AbortSignal.timeout(TIMEOUT_MS) };
  return withRepository(access, async (repository) => {
    const stored = await repository.exports(namespace);
    const found = oldestFirst(stored, ({ timeMs }) => timeMs, systemClock.wallMs()).findLast(
      ({ timeMs }) => timeMs < beforeMs,
    );
    if (found === undefined) {
      const remedy =
        stored[0] === undefined
          ? "each run of a BackupPolicy saves one. Use the namespace that the cluster had"
          : `the oldest is of ${rfc3339(stored[0].timeMs)}`;
      throw new QuorateError("BackupNotFound", `BackupStore "${name}" has no such export of "${namespace}"; ${remedy}`);
    }
    const others = stored.some(({ cluster }) => cluster !== found.cluster)
      ? "; the store also has exports of another cluster in a namespace of this name"
      : "";
    const summary = `read the export of ${rfc3339(found.timeMs)}, snapshot ${found.id.slice(0, 8)}${others}`;
    return { yaml: await repository.read(found.id, EXPORT_FILE), summary };
  });
}
