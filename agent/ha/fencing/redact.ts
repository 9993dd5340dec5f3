/** Redacts a fence agent's output, which may contain its password. */

const LIMIT = 300;

/**
 * Returns the last lines of a program's output, omitting lines that may contain a secret in plain, quoted, URL-encoded
 * or base64 form. Returns "" if nothing is safe to show.
 */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  const forms = secrets.flatMap(formsOf);
  // A secret with fewer than three letters or digits cannot be found reliably, so suppress the whole output.
  if (forms.some((form) => form.length < 3)) return "";
  const lines = text.split("\n").map((line) => line.trim());
  // Prefer the fence agent's ERROR lines to Python's own warnings.
  const errors = lines.flatMap((line) => /^[\d-]+ [\d:,]+ ERROR: (.+)/.exec(line)?.[1] ?? []);
  const safeLines = (errors.length > 0 ? errors : lines)
    .filter((line) => line !== "" && !line.startsWith("Please use '-h'"))
    .filter((line) => !forms.some((form) => lettersOf(line).includes(form)));
  return safeLines.slice(-2).join("; ").slice(0, LIMIT);
}

/** Reduces text to lowercase letters and digits, so that a secret is found even if its punctuation was escaped. */
function lettersOf(text: string): string {
  return text.replace(/[^\p{L}\p{N}]/gu, "").toLowerCase();
}

function formsOf(secret: string): string[] {
  // Inside a longer base64 text, a secret has three possible encodings, depending on its byte offset. Trim both ends of
  // each encoding, because those characters also depend on the bytes around the secret.
  const encoded = [0, 1, 2].map((before) =>
    Buffer.concat([Buffer.alloc(before), Buffer.from(secret)])
      .toString("base64")
      .replace(/=+$/, "")
      .slice(before === 0 ? 0 : before + 1, -1),
  );
  const long = encoded.map(lettersOf).filter((form) => form.length > 3);
  return [lettersOf(secret), lettersOf(encodeURIComponent(secret)), ...long];
}
