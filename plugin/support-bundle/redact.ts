/** Redacts possible secrets from objects and logs before they are shared, erring on the side of removal. */

export const REMOVED = "REMOVED";

const SECRET_NAME = /passw|secret|token|credential|private|authkey|api-?key|^key$|cookie|login/i;
/** Field names that look secret, but are not redacted because they hold only a reference or a timeout. */
const NOT_SECRET = new Set(["secretRef", "tokenMilliseconds", "secretName", "imagePullSecrets"]);
/** Annotations that are always redacted: kubectl's copy of the object, and users' notes, which may hold passwords. */
const FREE_TEXT = /\/last-applied-configuration$|^quorate\.dev\/notes$/;

/**
 * Copies a Kubernetes object for a support bundle. Drops managedFields, and redacts the annotations `quorate.dev/notes`
 * and `last-applied-configuration`, and all fields whose names suggest a secret.
 */
export function redactObject(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(redactObject);
  if (typeof value === "string") return redactText(value);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).filter(([name]) => name !== "managedFields");
  const named = Object.fromEntries(entries).name;
  return Object.fromEntries(
    entries.map(([name, inner]) => {
      if (name === "annotations") return [name, redactAnnotations(inner)];
      // In a {name, value} pair, such as an environment variable, redact the value if the name suggests a secret.
      if (name === "value" && typeof named === "string" && isSecretName(named)) return [name, REMOVED];
      return [name, isSecretName(name) && typeof inner === "string" ? REMOVED : redactObject(inner)];
    }),
  );
}

function redactAnnotations(annotations: unknown): unknown {
  if (typeof annotations !== "object" || annotations === null) return annotations;
  return Object.fromEntries(
    Object.entries(annotations)
      .filter(([name]) => !isSecretName(name) && !FREE_TEXT.test(name))
      .map(([name, text]) => [name, redactObject(text)]),
  );
}

function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name) && !NOT_SECRET.has(name);
}

/** Matches the notes annotation in embedded JSON, such as the Guest in a Restore's status. */
const NOTES_IN_JSON = /("quorate\.dev\/notes":\s*")(?:[^"\\]|\\.)*/g;
/** Matches assignments such as `password=…`, except corosync's numeric `token`, which is a timeout. */
const ASSIGNMENT =
  /(passw(?:or)?d|secret|token(?!"?\s*[=:]\s*\d{1,6}\b)|(?:auth|api|access|[-_.])key)(["*]*\s*[=:]\**\s*"?)[^\s",;]+/gi;

/** Redacts private keys, bearer tokens, the credentials and queries in URLs, and assignments such as `password=…`. */
export function redactText(text: string): string {
  return text
    .replaceAll(/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(-----END [A-Z ]*PRIVATE KEY-----|$)/g, REMOVED)
    .replaceAll(/\b(Bearer|Basic)\s+[A-Za-z0-9._~+/=-]{8,}/g, `$1 ${REMOVED}`)
    .replaceAll(/\beyJ[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+/g, REMOVED)
    .replaceAll(/(:\/\/)[^\s"/]+@/g, `$1${REMOVED}@`)
    .replaceAll(/(https?:\/\/[^\s"?]+\?)[^\s"\\]+/g, `$1${REMOVED}`)
    .replaceAll(NOTES_IN_JSON, `$1${REMOVED}`)
    .replaceAll(ASSIGNMENT, `$1$2${REMOVED}`);
}
