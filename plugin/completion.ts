/**
 * Shell completion. kubectl runs `kubectl_complete-quorate` with the words typed so far. It expects one completion per
 * line, and then a `ShellCompDirective` number of Cobra, its command-line library.
 */
import type { Argument, Command, Option } from "commander";
import { API_VERSION, CLUSTERS } from "../crds/index.ts";
import { connectTo } from "./shared/connection.ts";

const [FILES, NO_FILES] = [":0", ":4"];
/** The API timeout is short, because the user is waiting at the shell prompt. */
const TIMEOUT_MS = 2_000;

interface Place {
  readonly command: Command;
  /** The positional arguments that the user has typed after the subcommand. */
  readonly given: readonly string[];
  readonly values: ReadonlyMap<string, string>;
  /** The option whose value is being completed, if any. */
  readonly option: Option | undefined;
}

/** Lists the object names of a resource. For "namespaces", it lists only those that have a Cluster. */
export type Names = (plural: string, flags: ReadonlyMap<string, string>) => Promise<readonly string[]>;

/** The shell completions for the last of `words`, which may be empty, as lines for kubectl. */
export async function completions(
  top: Command,
  words: readonly string[],
  names: Names = namesInCluster,
): Promise<string[]> {
  const [, flag, typed = ""] = /^(?:(--[\w-]+)=)?(.*)$/s.exec(words.at(-1) ?? "") ?? [];
  const place = placeAfter(top, [...words.slice(0, -1), ...(flag === undefined ? [] : [flag])]);
  const { command, given, option, values } = place;
  const offer = (choices: readonly string[]) => [...choices.filter((each) => each.startsWith(typed)), NO_FILES];
  if (option === undefined && typed.startsWith("-"))
    return offer(optionsOf(command).map(({ long, description }) => `${long}\t${description}`));
  const below = option === undefined && given.length === 0 ? command.commands : [];
  if (below.length > 0) return offer(below.map((each) => `${each.name()}\t${each.description()}`));
  const all = command.registeredArguments;
  const slot = option ?? all[given.length] ?? all.find(({ variadic }) => variadic);
  if (slot === undefined) return [NO_FILES];
  const placeholder = option === undefined ? slot.name() : (/<(.*)>/.exec(option.flags)?.[1] ?? "");
  if (/^(file|path|folder)/.test(placeholder)) return [FILES];
  const found = await Promise.all(kindsOf(place, slot, placeholder).map((kind) => names(kind, values).catch(() => [])));
  const unused = [...new Set(found.flat())].filter((name) => option !== undefined || !given.includes(name));
  return offer([...candidatesOf(place, slot, placeholder), ...unused]);
}

function placeAfter(top: Command, words: readonly string[]): Place {
  let [command, option]: [Command, Option | undefined] = [top, undefined];
  const [given, values] = [[] as string[], new Map<string, string>()];
  for (const word of words) {
    const [, flag, value] = /^(--[\w-]+|-\w)=?(.+)?$/.exec(word) ?? [];
    if (option !== undefined) {
      values.set(option.name(), word);
      option = undefined;
    } else if (flag !== undefined) {
      const found = optionsOf(command).find(({ short, long, required }) => required && [short, long].includes(flag));
      if (found !== undefined && value !== undefined) values.set(found.name(), value);
      else option = found;
    } else {
      const below = given.length === 0 ? command.commands.find((each) => each.name() === word) : undefined;
      if (below === undefined) given.push(word);
      else command = below;
    }
  }
  return { command, given, values, option };
}

function optionsOf(command: Command): Option[] {
  return [...command.options.filter(({ hidden }) => !hidden), ...(command.parent ? optionsOf(command.parent) : [])];
}

function candidatesOf(
  { command, given, option }: Place,
  slot: Option | Argument,
  placeholder: string,
): readonly string[] {
  if (command.name() === "maintenance" && option === undefined && given.length > 0) return ["on", "off"];
  return slot.argChoices ?? (placeholder.includes("|") ? placeholder.split("|") : []);
}

const BY_NAME: Readonly<Record<string, string>> = {
  guest: "guests",
  guests: "guests",
  node: "clusternodes",
  image: "guestimages",
  store: "backupstores",
};

/** Which Kubernetes resources supply the completions of an argument. They are inferred from its name and help text. */
function kindsOf({ command, given, option }: Place, slot: Option | Argument, placeholder: string): string[] {
  if (slot.name() === "namespace") return ["namespaces"];
  const isNew = /\bnew\b|another name/.test(slot.description) && slot.name() !== "node";
  if (isNew || (command.parent?.name() === "create" && option === undefined)) return [];
  if (command.name() === "migrate" && option === undefined && given.length === 0) return ["guests"];
  const byName = BY_NAME[placeholder] ?? BY_NAME[slot.name()];
  if (byName !== undefined) return [byName];
  if (option !== undefined || placeholder.includes("|")) return [];
  return [...slot.description.matchAll(/\b(?:[A-Z][a-z]+){2,}\b|\b(?:Guest|Backup|guest)s?\b/g)].map(
    ([kind]) => `${kind.toLowerCase().replace(/s$/, "")}s`,
  );
}

async function namesInCluster(plural: string, flags: ReadonlyMap<string, string>): Promise<string[]> {
  const given = ["namespace", "context", "kubeconfig"].filter((name) => flags.has(name));
  const { client, namespace } = connectTo(Object.fromEntries(given.map((name) => [name, flags.get(name)])));
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  if (plural === "namespaces")
    return (await client.list(CLUSTERS, { signal })).items.map(({ metadata }) => metadata.namespace ?? "");
  const type = { apiVersion: API_VERSION, kind: "", plural, namespaced: true };
  return (await client.list(type, { namespace, signal })).items.map(({ metadata }) => metadata.name);
}
