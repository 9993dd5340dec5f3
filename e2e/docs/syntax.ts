/**
 * The shipped sources of a checkout as syntax trees. Reading them runs none of its code.
 */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Node, parseSync } from "oxc-parser";

export type { Node };

export interface Source {
  readonly file: string;
  /** All nodes of its tree. */
  readonly nodes: readonly Node[];
}

const SHIPPED = ["{agent,controllers,crds,lib,plugin,bin}/**/*.ts", "simulator/*.ts", "*.ts"];

export function readSources(root: string): Source[] {
  return globSync(SHIPPED, { cwd: root })
    .filter((file) => !/\.test\.ts$|(^|\/)(testing|testdata)[/.]/.test(file))
    .map((file) => ({ file, nodes: below(parseSync(file, readFileSync(join(root, file), "utf8")).program) }));
}

/** The node and all nodes in it. */
export function below(value: unknown, found: Node[] = []): Node[] {
  if (typeof value !== "object" || value === null) return found;
  if ("type" in value) found.push(value as Node);
  for (const child of Object.values(value)) below(child, found);
  return found;
}

export function textOf(node: Node | null | undefined): string | undefined {
  return node?.type === "Literal" && typeof node.value === "string" ? node.value : undefined;
}

export function textsIn(value: unknown): string[] {
  return below(value).flatMap((node) => textOf(node) ?? []);
}

/** The name of an identifier, a quoted key, or an accessed member. */
export function nameOf(node: Node | null | undefined): string | undefined {
  if (node?.type === "MemberExpression") return nameOf(node.property);
  return node?.type === "Identifier" || node?.type === "PrivateIdentifier" ? node.name : textOf(node);
}

/** The value of a constant of the file, where the node names one, without `as const`. */
export function resolved({ nodes, file }: Source, node: Node | null | undefined): Node | undefined {
  if (node?.type === "TSAsExpression" || node?.type === "TSSatisfiesExpression")
    return resolved({ nodes, file }, node.expression);
  if (node?.type !== "Identifier") return node ?? undefined;
  const declared = nodes.find((each) => each.type === "VariableDeclarator" && nameOf(each.id) === node.name);
  return declared?.type === "VariableDeclarator" ? resolved({ nodes, file }, declared.init) : undefined;
}

/** The properties of an object literal by name. */
export function propertiesOf(node: Node | undefined): Map<string, Node> {
  const properties = node?.type === "ObjectExpression" ? node.properties : [];
  return new Map(
    properties.flatMap((each) => (each.type === "Property" ? [[nameOf(each.key) ?? "", each.value]] : [])),
  );
}

/** The arguments of each call of a function with one of these names, with that name. */
export function callsOf({ nodes }: Source, names: readonly string[]): { name: string; args: readonly Node[] }[] {
  return nodes.flatMap((node) => {
    if (node.type !== "CallExpression" && node.type !== "NewExpression") return [];
    const name = nameOf(node.callee) ?? "";
    return names.includes(name) ? [{ name, args: node.arguments }] : [];
  });
}
