/** Formats Unix milliseconds as a Kubernetes timestamp, which has whole seconds. */
export function rfc3339(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.\d+Z$/, "Z");
}
