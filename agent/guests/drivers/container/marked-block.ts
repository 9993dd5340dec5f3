/** Edits the lines between "# BEGIN Quorate" and "# END Quorate" in a container's file, such as /etc/hosts. Pure. */

const [BEGIN, END] = ["# BEGIN Quorate: rewritten at each start", "# END Quorate"];

/** Splits a file at Quorate's BEGIN and END markers. Undefined if it has none. */
export function splitAtBlock(text: string): [before: string, block: string, after: string] | undefined {
  const begin = text.indexOf(`${BEGIN}\n`);
  const end = begin < 0 ? -1 : text.indexOf(`\n${END}\n`, begin);
  if (end < 0) return undefined;
  return [text.slice(0, begin), text.slice(begin + BEGIN.length + 1, end), text.slice(end + END.length + 2)];
}

/** Replaces or appends the block between Quorate's markers. Removes it if `lines` is empty. */
export function withBlock(text: string, lines: readonly string[]): string {
  const block = lines.length === 0 ? "" : textOf([BEGIN, ...lines, END]);
  const parts = splitAtBlock(text);
  if (parts !== undefined) return parts[0] + block + parts[2];
  return block === "" || text === "" || text.endsWith("\n") ? text + block : `${text}\n${block}`;
}

export function textOf(lines: readonly string[]): string {
  return `${lines.join("\n")}\n`;
}
