/** What a fence agent says may contain the password that it was given. */

const LIMIT = 300;

/**
 * The last words of a program, without every line that may contain a secret, in whatever way that is written (quoted,
 * encoded for a URL or in base64).
 * @returns "" when there is nothing to tell
 */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  const forms = secrets.flatMap(formsOf);
  // Nobody can say where two letters come from.
  if (forms.some((form) => form.length < 3)) return "";
  const lines = text.split("\n").map((line) => line.trim());
  // Beside its errors, Python may warn of itself.
  const errors = lines.flatMap((line) => /^[\d-]+ [\d:,]+ ERROR: (.+)/.exec(line)?.[1] ?? []);
  const told = (errors.length > 0 ? errors : lines)
    .filter((line) => line !== "" && !line.startsWith("Please use '-h'"))
    .filter((line) => !forms.some((form) => lettersOf(line).includes(form)));
  return told.slice(-2).join("; ").slice(0, LIMIT);
}

/** Only letters and digits count, because all else may be escaped. */
function lettersOf(text: string): string {
  return text.replace(/[^\p{L}\p{N}]/gu, "").toLowerCase();
}

function formsOf(secret: string): string[] {
  // In base64, what a text becomes depends on how many bytes are before it. The first and last characters also depend
  // on its neighbours.
  const encoded = [0, 1, 2].map((before) =>
    Buffer.concat([Buffer.alloc(before), Buffer.from(secret)])
      .toString("base64")
      .replace(/=+$/, "")
      .slice(before === 0 ? 0 : before + 1, -1),
  );
  const long = encoded.map(lettersOf).filter((form) => form.length > 3);
  return [lettersOf(secret), lettersOf(encodeURIComponent(secret)), ...long];
}
