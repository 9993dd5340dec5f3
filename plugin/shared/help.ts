/** Formats the examples at the end of a command's help. @param lines command lines, without `kubectl quorate` */
export function examples(...lines: readonly string[]): string {
  return `\nExample${lines.length > 1 ? "s" : ""}:\n${lines.map((line) => `  kubectl quorate ${line}`).join("\n")}`;
}
