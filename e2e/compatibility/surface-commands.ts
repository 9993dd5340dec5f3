/** The part of the surface on the command line: commands, flags, exit codes, and the keys of `-o json`. */
import { globSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, normalize } from "node:path";
import type { Command } from "commander";
import { callsOf, type Node, nameOf, propertiesOf, resolved, type Source, textOf, textsIn } from "../docs/syntax.ts";

/**
 * The type that each command prints with `-o json`, and the key above it. objects.api.test.ts compares printed reports,
 * `timeline` too.
 */
const REPORTS = [
  ["status", "", "StatusReport"],
  ["nodes", ".nodes[]", "NodeReport"],
  ["why", "", "WhyReport"],
  ["prove", "", "FenceCheck"],
  ["replication list", ".replicationJobs[]", "JobReport"],
  ["replication log", "", "LogReport"],
] as const;

/** Parts of the program that need a checkout. */
const FOR_DEVELOPERS = ["lab", "controlplane"];

export async function pluginEntries(root: string): Promise<string[]> {
  const [failures = ""] = globSync("plugin/{,shared/}failures.ts", { cwd: root });
  const { EXIT } = (await import(join(root, failures))) as { EXIT: Record<string, number> };
  const codes = Object.entries(EXIT).map(([name, code]) => `exit-code kubectl quorate ${code} ${name}`);
  return [...codes, ...commandEntries(await pluginOf(root), "kubectl quorate")];
}

/** No release exports its commands, so they are taken when `main` hands them the arguments. */
async function pluginOf(root: string): Promise<Command> {
  const { prototype } = (createRequire(join(root, "package.json"))("commander") as { Command: typeof Command }).Command;
  const { main } = (await import(join(root, "plugin/main.ts"))) as { main(args: string[]): Promise<void> };
  const { parseAsync } = prototype;
  const found: Command[] = [];
  prototype.parseAsync = async function (this: Command) {
    found.push(this);
    return this;
  };
  await main([]).finally(() => Object.assign(prototype, { parseAsync }));
  if (found[0] === undefined) throw new Error("plugin/main.ts has parsed no command line");
  return found[0];
}

function commandEntries(command: Command, name: string): string[] {
  const flags = command.options.flatMap(({ short, long, required }) =>
    [short, long].flatMap((flag) => (flag === undefined ? [] : `flag ${name} ${flag}${required ? " VALUE" : ""}`)),
  );
  const below = command.commands.flatMap((each) =>
    [each.name(), ...each.aliases()].flatMap((word) => commandEntries(each, `${name} ${word}`)),
  );
  return [`command ${name}`, ...flags, ...below];
}

/**
 * The parts of `quorate`, with the options that the file of each gives to `parseArgs`, and the exit codes that it sets.
 */
export function programEntries(sources: readonly Source[]): string[] {
  const main = sources.find(({ file }) => /^(bin\/)?main\.ts$/.test(file));
  const declared = main?.nodes.find((node) => node.type === "VariableDeclarator" && nameOf(node.id) === "parts");
  if (main === undefined || declared?.type !== "VariableDeclarator")
    throw new Error("bin/main.ts has no table of parts");
  const parts = [...propertiesOf(resolved(main, declared.init))].filter(([name]) => !FOR_DEVELOPERS.includes(name));
  return parts.flatMap(([name, part]) => {
    const files = textsIn(part).map((text) => normalize(join(dirname(main.file), text)));
    const own = sources.filter(({ file }) => files.includes(file));
    const facts = own.flatMap((source) => [
      ...optionsOf(source).map((flag) => `flag quorate ${name} ${flag}`),
      ...exitCodesOf(source).map((code) => `exit-code quorate ${name} ${code}`),
    ]);
    return [`command quorate ${name}`, ...facts];
  });
}

function optionsOf(source: Source): string[] {
  return callsOf(source, ["parseArgs"]).flatMap(({ args }) =>
    [...propertiesOf(resolved(source, propertiesOf(args[0]).get("options")))].flatMap(([long, option]) => {
      const short = textOf(propertiesOf(option).get("short"));
      const value = textOf(propertiesOf(option).get("type")) === "string" ? " VALUE" : "";
      return [`--${long}${value}`, ...(short === undefined ? [] : [`-${short}${value}`])];
    }),
  );
}

function exitCodesOf({ nodes }: Source): string[] {
  const codes = (node: Node): string[] => {
    if (node.type === "ConditionalExpression") return [...codes(node.consequent), ...codes(node.alternate)];
    return node.type === "Literal" ? [String(node.value)] : [];
  };
  return nodes.flatMap((node) =>
    node.type === "AssignmentExpression" && nameOf(node.left) === "exitCode" ? codes(node.right) : [],
  );
}

export function reportEntries(sources: readonly Source[]): string[] {
  const nodes = sources.filter(({ file }) => file.startsWith("plugin/")).flatMap((source) => source.nodes);
  const declared = (name: string | undefined) =>
    nodes.find(
      (node) =>
        (node.type === "TSInterfaceDeclaration" || node.type === "TSTypeAliasDeclaration") && node.id.name === name,
    );
  /** Lists a type's JSON paths. Stops at API types, whose fields have their own entries. */
  const keys = (node: Node | null | undefined, path: string): string[] => {
    switch (node?.type) {
      case "TSInterfaceDeclaration":
        return [...node.body.body, ...node.extends].flatMap((each) => keys(each, path));
      case "TSInterfaceHeritage":
        if (nameOf(node.expression) !== "Pick") return keys(declared(nameOf(node.expression)), path);
        return textsIn(node.typeArguments).map((key) => `${path}.${key}`);
      case "TSTypeLiteral":
        return node.members.flatMap((each) => keys(each, path));
      case "TSPropertySignature":
        return [`${path}.${nameOf(node.key)}`, ...keys(node.typeAnnotation, `${path}.${nameOf(node.key)}`)];
      case "TSUnionType":
      case "TSIntersectionType":
        return node.types.flatMap((each) => keys(each, path));
      case "TSArrayType":
        return keys(node.elementType, `${path}[]`);
      case "TSTypeReference":
        return keys(declared(nameOf(node.typeName)), path);
      default:
        return node && "typeAnnotation" in node ? keys(node.typeAnnotation, path) : [];
    }
  };
  const wrappers = sources
    .filter(({ file }) => file.startsWith("plugin/"))
    .flatMap((source) => callsOf(source, ["show"]).flatMap(({ args }) => [...propertiesOf(args[1]).keys()]));
  return [
    ...wrappers.map((key) => `json list .${key}`),
    ...REPORTS.flatMap(([command, above, type]) => keys(declared(type), above).map((key) => `json ${command} ${key}`)),
  ];
}
