/** The part of the surface that only the code spells out: conditions, reasons, annotations and metrics. */
import { type CrdManifest, schemaOf } from "../../crds/index.ts";
import { callsOf, type Node, nameOf, propertiesOf, resolved, type Source, textOf, textsIn } from "./syntax.ts";

const CAMEL_CASE = /^[A-Z][A-Za-z0-9]+$/;

/** The sources that write conditions and events. */
const writers = (sources: readonly Source[]) =>
  sources.filter(
    ({ file }) =>
      /^(agent|controllers(?!\/relay\/)|crds|lib\/(corosync|kube|schedule))\//.test(file) && !/\/types\.ts$/.test(file),
  );

/** The Prometheus type that each function of lib/kube/metrics.ts creates. */
const METRIC_TYPES: Readonly<Record<string, string>> = {
  counter: "counter",
  objectCounter: "counter",
  gauge: "gauge",
  histogram: "histogram",
};

export function metricEntries(sources: readonly Source[]): string[] {
  return sources.flatMap((source) =>
    callsOf(source, Object.keys(METRIC_TYPES)).flatMap(({ name: factory, args: [first, , labels] }) => {
      const name = textOf(first);
      if (name === undefined) return [];
      const each = textsIn(resolved(source, labels)).map((label) => `metric ${name} label ${label}`);
      return [`metric ${name} ${METRIC_TYPES[factory]}`, ...each];
    }),
  );
}

/** Also labels, finalizers and signers: all names below quorate.dev/. */
export function annotationEntries(sources: readonly Source[]): string[] {
  const texts = writers(sources).flatMap(({ nodes }) => nodes.flatMap((node) => textOf(node) ?? []));
  return texts.filter((text) => /^quorate\.dev\/[a-z-]+$/.test(text)).map((text) => `annotation ${text}`);
}

/** All CamelCase string literals in code that writes conditions and events. A reason among them counts as kept. */
export function spelledWords(sources: readonly Source[]): Set<string> {
  const texts = writers(sources).flatMap(({ nodes }) => nodes.flatMap((node) => textOf(node) ?? []));
  return new Set(texts.filter((text) => CAMEL_CASE.test(text)));
}

/** The types that the description of each kind's conditions names, or that the table of writers does. */
export function conditionEntries(sources: readonly Source[], definitions: readonly CrdManifest[]): string[] {
  const table = sources.filter(({ file }) => file === "crds/writers.ts");
  const written = table.flatMap((source) => callsOf(source, ["conditions"]).flatMap(({ args }) => textsIn(args)));
  const made = writers(sources).flatMap((source) => [
    ...source.nodes
      .filter((node) => propertiesOf(node).has("status"))
      .flatMap((node) => valuesOf(source, propertiesOf(node).get("type"))),
  ]);
  const spelled = spelledWords(sources);
  const described = definitions.flatMap((definition) => {
    const { description = "" } = schemaOf(definition).properties?.status?.properties?.conditions ?? {};
    return [...description.matchAll(/(?:^|[.;] )([A-Z]\w+)(?= ?[:(])/g)].map(([, word = ""]) => word);
  });
  return [...written, ...made, ...described]
    .filter((word) => spelled.has(word) && !["True", "False", "Unknown"].includes(word))
    .map((word) => `condition ${word}`);
}

/**
 * The words that are given to a property, a variable or a parameter named `reason` or to an error, or that a type of
 * reasons lists.
 */
export function reasonEntries(sources: readonly Source[]): string[] {
  const all = writers(sources);
  const places = new Map<string, Set<number>>([["QuorateError", new Set([0])]]);
  for (const node of all.flatMap(({ nodes }) => nodes)) {
    const [name, parameters] = functionOf(node);
    const at = parameters.findIndex((parameter) => nameOf(parameter) === "reason");
    if (name !== undefined && at >= 0) places.set(name, (places.get(name) ?? new Set<number>()).add(at));
  }
  const words = all.flatMap((source) => {
    const passed = callsOf(source, [...places.keys()]).flatMap(({ name, args }) =>
      [...(places.get(name) ?? [])].map((at) => args[at]),
    );
    const assigned = source.nodes.map((node) => {
      if (node.type === "Property" && nameOf(node.key) === "reason") return node.value;
      return node.type === "VariableDeclarator" && nameOf(node.id) === "reason" ? node.init : undefined;
    });
    const declared = source.nodes.filter(
      (node) => node.type === "TSTypeAliasDeclaration" && /Reason$/.test(node.id.name),
    );
    return [...[...passed, ...assigned].flatMap((node) => valuesOf(source, node)), ...textsIn(declared)];
  });
  const spelled = spelledWords(sources);
  return words.filter((word) => spelled.has(word)).map((word) => `reason ${word}`);
}

function functionOf(node: Node): [name: string | undefined, parameters: readonly Node[]] {
  if (node.type === "FunctionDeclaration") return [nameOf(node.id), node.params];
  if (node.type === "MethodDefinition") return [nameOf(node.key), node.value.params];
  const isArrow = node.type === "VariableDeclarator" && node.init?.type === "ArrowFunctionExpression";
  return isArrow && node.init !== null && "params" in node.init ? [nameOf(node.id), node.init.params] : [undefined, []];
}

/** The texts that an expression can be. */
function valuesOf(source: Source, given: Node | null | undefined): string[] {
  const node = resolved(source, given);
  if (node?.type === "ConditionalExpression")
    return [node.consequent, node.alternate].flatMap((each) => valuesOf(source, each));
  if (node?.type === "LogicalExpression") return valuesOf(source, node.right);
  return [textOf(node) ?? []].flat();
}
