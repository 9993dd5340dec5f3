// biome-ignore-all lint/suspicious/noControlCharactersInRegex: they are what is looked for

/** Matches ANSI CSI escape sequences, such as the colours and cursor movements in boot messages. */
const SEQUENCE = /\x1b\[[0-?]{0,64}[ -/]{0,4}[@-~]/g;
const UNFINISHED = /(\x1b(\[[0-?]{0,64}[ -/]{0,4})?|\r{1,8})$/;
/** All control characters but tab and newline, and those that reverse the direction of text. */
const CONTROL = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/** Sanitizes untrusted text for a terminal: drops CSI sequences, and escapes other control characters. */
export function sanitize(text: string): string {
  return text
    .replace(SEQUENCE, "")
    .replace(/\r{1,8}\n?/g, "\n")
    .replace(CONTROL, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Returns a streaming version of `sanitize` for chunks of bytes. Call it without a chunk to flush. */
export function streamSanitizer(): (piece?: Uint8Array) => string {
  const decoder = new TextDecoder();
  let held = "";
  return (piece) => {
    const text = held + decoder.decode(piece, { stream: piece !== undefined });
    held = piece === undefined ? "" : (UNFINISHED.exec(text.slice(-80))?.[0] ?? "");
    return sanitize(text.slice(0, text.length - held.length));
  };
}

/** Sanitizes all strings of a report in place. Line breaks are removed too, because they could forge plugin output. */
export function sanitizeReport(report: object): void {
  for (const [key, value] of Object.entries(report)) {
    if (typeof value === "object" && value !== null) sanitizeReport(value);
    if (typeof value !== "string") continue;
    const plain = sanitize(value).replaceAll(/\s*\n\s*/g, " ");
    if (plain !== value) Object.assign(report, { [key]: plain });
  }
}
