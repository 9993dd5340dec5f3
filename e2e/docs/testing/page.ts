/** Runs the commands in the manual's pages, and checks their output. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";

/** A fenced block of a page. */
export interface Block {
  readonly page: string;
  /** The number of the block's first line. */
  readonly line: number;
  /** `sh` for commands, `text` for their expected output. `follow` skips other languages. */
  readonly language: string;
  /** The hosts to run the commands on, as in `sh on n1 n2`. Empty for the administrator's machine. */
  readonly hosts: readonly string[];
  readonly text: string;
}

/** The blocks with a language. A block without one is not for every reader, or not for the lab. */
export function blocksOf(page: string): Block[] {
  const text = readFileSync(join(import.meta.dirname, "../../../docs", page), "utf8");
  return [...text.matchAll(/^```(\w+)(?: on ([\w ]+))?\n(.*?)^```$/gms)].map((found) => ({
    page,
    line: text.slice(0, found.index).split("\n").length + 1,
    language: found[1] ?? "",
    hosts: found[2]?.split(" ") ?? [],
    text: found[3] ?? "",
  }));
}

/**
 * The first block that contains `key`, for a page that is not followed from top to bottom.
 * @param values the reader's own names and addresses, by those of the page
 */
export function example(page: string, key: string, values: Readonly<Record<string, string>> = {}): Block {
  const block = blocksOf(page).find(({ text }) => text.includes(key));
  if (block === undefined) throw new Error(`docs/${page} has no block with "${key}"`);
  return { ...block, text: Object.entries(values).reduce((text, [from, to]) => text.replaceAll(from, to), block.text) };
}

/** The environment in which a page's commands run. */
export interface Reader {
  readonly kubeconfig: string;
  /** Folders of kubectl and of the plugin. */
  readonly path: readonly string[];
  /** Where the commands are typed, and write their files. */
  readonly folder: string;
  /** Whether a lab provides the hosts. Otherwise, blocks for hosts are skipped. */
  readonly lab?: true;
}

/** The timeout per block. Some wait for migrations or reboots. */
const LIMIT_MS = 600_000;

/** Runs a block's commands verbatim, and returns their output. @throws with the output if one fails */
export async function type(block: Block, { kubeconfig, path, folder }: Reader): Promise<string> {
  const env = { KUBECONFIG: kubeconfig, PATH: [...path, process.env.PATH ?? ""].join(":"), TERM: "dumb" };
  const shell = ["bash", "-e", "-o", "pipefail", "-c", block.text];
  const places = block.hosts.length === 0 ? [[]] : block.hosts.map((host) => ["quorate", "lab", "exec", host]);
  let printed = "";
  for (const place of places) {
    const [program = "", ...args] = [...place, ...shell];
    const how = { cwd: folder, env, all: true, reject: false, timeout: LIMIT_MS } as const;
    const { all, exitCode } = await execa(program, args, how);
    printed += `${all}\n`;
    if (exitCode === 0) continue;
    const where = [`docs/${block.page}:${block.line}`, ...place.slice(-1)].join(" on ");
    throw new Error(`${where} ended with ${exitCode ?? "a time-out"}:\n${block.text}\n${printed}`);
  }
  return printed;
}

/**
 * Runs all blocks of a page in order.
 * @param substitutes run in place of the block that contains their key, such as one that needs the internet
 * @returns the mismatches between documented and actual output
 * @throws if a command fails
 */
export async function follow(
  page: string,
  reader: Reader,
  substitutes: Readonly<Record<string, () => Promise<void>>> = {},
): Promise<string[]> {
  const problems: string[] = [];
  let printed = "";
  for (const block of blocksOf(page)) {
    if (block.hosts.length > 0 && reader.lab !== true) continue;
    const [, substitute] = Object.entries(substitutes).find(([key]) => block.text.includes(key)) ?? [];
    if (substitute !== undefined) await substitute();
    else if (block.language === "sh") printed = await type(block, reader);
    if (block.language !== "text") continue;
    const absent = missing(block.text, printed);
    if (absent.length > 0)
      problems.push(`docs/${page}:${block.line} shows\n${absent.join("\n")}\nand this came:\n${printed}`);
  }
  return problems;
}

/**
 * The documented lines that the output lacks, matched in order. Ignores numbers, ages, random name suffixes and column
 * widths. A page may omit lines, and truncate one with `…`.
 */
export function missing(shown: string, printed: string): string[] {
  const came = printed.split("\n").map(plain);
  let next = 0;
  return shown.split("\n").filter((line) => {
    const wanted = plain(line);
    if (wanted === "") return false;
    const isIt = wanted.endsWith("…")
      ? (one: string) => one.startsWith(wanted.slice(0, -1).trimEnd())
      : (one: string) => one === wanted;
    const at = came.findIndex((one, index) => index >= next && isIt(one));
    if (at >= 0) next = at + 1;
    return at < 0;
  });
}

function plain(line: string): string {
  return line
    .replaceAll(/-[0-9a-f]{8,10}-[0-9a-z]{5}\b/g, "-*")
    .replaceAll(/\b\d+\.[0-9a-f]+$/g, "#")
    .replaceAll(/\b(\d+(ms|[smhd]))+\b/g, "#")
    .replaceAll(/\b\d+/g, "#")
    .replaceAll(/\s+/g, " ")
    .trim();
}
