import { WRITERS, type Writer } from "../writers.ts";

/** The reference page on field ownership. */
export function writersPage(): string {
  return `<!-- Generated from crds/writers.ts by \`node crds/codegen/generate.ts\`. Do not edit. -->

# Who writes what

A controller cannot make a write that is not in this table (\`controllers/runtime/execute.ts\`). Admission policies (\`crds/admission/\`) restrict agents and users.

${writersTable()}
The membership controller also writes the ConfigMap \`quorate-corosync\`. Each agent writes its Lease \`quorate-agent-<node>\`, which the CRM takes to fence the node.
`;
}

export function writersTable(): string {
  const rows = WRITERS.map((writer) => {
    const also = [
      ...(writer.sets ?? []).map(describeField),
      ...(writer.creates ? ["makes them"] : []),
      ...(writer.deletes ? ["deletes them"] : []),
    ];
    return `| \`${writer.kind}\` | ${writer.who} | ${fieldsOf(writer)} | ${also.join(", ")} |\n`;
  });
  return ["| kind | who | owns | also, on the revision that it saw |\n", "|---|---|---|---|\n", ...rows].join("");
}

function fieldsOf({ kind, owns }: Writer): string {
  const types = owns.flatMap((field) => /^status\.conditions\[(.*)\]$/.exec(field)?.[1] ?? []);
  const isRest = WRITERS.filter((other) => other.kind === kind).length > 1;
  const others = owns
    .filter((field) => !field.startsWith("status.conditions["))
    .map((field) => (field === "status" && isRest ? "all else of `status`" : describeField(field)));
  const conditions =
    types.length === 0
      ? []
      : [`condition${types.length > 1 ? "s" : ""} ${types.map((type) => `\`${type}\``).join(", ")}`];
  return [...others, ...conditions].join(", ");
}

function describeField(field: string): string {
  const name = /^metadata\.annotations\[(.*)\]$/.exec(field)?.[1];
  return name === undefined ? `\`${field}\`` : `annotation \`${name}\``;
}
