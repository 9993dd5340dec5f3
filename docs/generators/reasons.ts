import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type ErrorClass, QuorateError, type Reason } from "../../lib/errors.ts";

const CLASSES: Record<ErrorClass, { title: string; action: string }> = {
  user: { title: "Wrong input", action: "An object or argument must be corrected. Retrying does not help." },
  environment: { title: "Environment", action: "A host or the cluster lacks something, and needs a repair." },
  transient: { title: "Transient", action: "Quorate retries with backoff. Act only if the error lasts." },
  bug: { title: "Bugs", action: "An invariant of Quorate is broken. Report it, with a support bundle." },
};
/** The lab and the benchmarks have reasons in the same table, which no user meets. */
const SHIPPED = "{agent,controllers,corosync,crds,keeper,kube,lib,plugin}/**/*.ts";

/** All reasons that shipped code uses, each with the parts that use it: errors by class, then the rest of the released surface. */
export function reasonsPage(root: string): string {
  const read = (file: string) => readFileSync(join(root, file), "utf8");
  const errors = quotedWords(/const REASONS = .*? as const/s.exec(read("lib/errors.ts"))?.[0] ?? "");
  const released = [...read("e2e/compatibility/surface.txt").matchAll(/^reason (\w+)$/gm)].map(([, name = ""]) => name);
  const parts = partsByWord(root);
  const section = (title: string, text: string, reasons: readonly string[]) => {
    const rows = reasons
      .filter((reason) => parts.has(reason))
      .toSorted()
      .map((reason) => `| \`${reason}\` | ${[...(parts.get(reason) ?? [])].toSorted().join(", ")} |\n`);
    return `## ${title}\n\n${text}\n\n| reason | used in |\n|---|---|\n${rows.join("")}`;
  };
  const classOf = (reason: string) => new QuorateError(reason as Reason, "").class;
  return [
    "<!-- Generated from lib/errors.ts and e2e/compatibility/surface.txt by `node docs/generate.ts`. Do not edit. -->\n",
    "# Reasons\n",
    "Conditions, events, logs and the plugin give one of these reasons, with a message that names the object and the remedy. Reasons are stable, so alerts may match them.\n",
    ...Object.entries(CLASSES).map(([name, { title, action }]) =>
      section(
        title,
        action,
        [...errors].filter((reason) => classOf(reason) === name),
      ),
    ),
    section(
      "States and events",
      "These describe a state or a change, which may or may not be a problem. [Each kind](README.md) describes its conditions.",
      released.filter((reason) => !errors.has(reason)),
    ),
  ].join("\n");
}

function partsByWord(root: string): Map<string, Set<string>> {
  const parts = new Map<string, Set<string>>();
  for (const file of globSync(SHIPPED, { cwd: root })) {
    if (/\.test\.ts$|\/testing[/.]|^lib\/errors\.ts$|^crds\/types\.ts$/.test(file)) continue;
    const [top = "", below = ""] = file.split("/");
    const part = ["agent", "controllers"].includes(top) && !below.endsWith(".ts") ? `${top}/${below}` : top;
    for (const word of quotedWords(readFileSync(join(root, file), "utf8")))
      parts.set(word, (parts.get(word) ?? new Set<string>()).add(part));
  }
  return parts;
}

function quotedWords(source: string): Set<string> {
  return new Set([...source.matchAll(/"([A-Z]\w+)"/g)].map(([, word = ""]) => word));
}
