/** Formats a Kubernetes MicroTime, with six fractional digits. The API server refuses an ISO string's three. */
export function microTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace("Z", "000Z");
}
