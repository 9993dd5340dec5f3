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

/** The reasons of lib/errors.ts that shipped code uses, by class, each with the parts that use it. */
export function reasonsPage(root: string): string {
  const [table = ""] = /const REASONS = .*? as const/s.exec(readFileSync(join(root, "lib/errors.ts"), "utf8")) ?? [];
  const reasons = [...quotedWords(table)].toSorted();
  const parts = partsByWord(root);
  const sections = Object.entries(CLASSES).map(([errorClass, { title, action }]) => {
    const rows = reasons
      .filter((reason) => parts.has(reason) && new QuorateError(reason as Reason, "").class === errorClass)
      .map((reason) => `| \`${reason}\` | ${[...(parts.get(reason) ?? [])].toSorted().join(", ")} |\n`);
    return `## ${title}\n\n${action}\n\n| reason | used in |\n|---|---|\n${rows.join("")}`;
  });
  return [
    "<!-- Generated from lib/errors.ts by `node docs/generate.ts`. Do not edit. -->\n",
    "# Error reasons\n",
    "Conditions, events, logs and the plugin report an error with one of these reasons, and with a message that names the object and the remedy.\n" +
      "Reasons are stable, so alerts may match them. Conditions also have reasons that describe a state: see [each kind](README.md).\n",
    ...sections,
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
