/** The maximum lifetime of a ConsoleSession, whose user is authorized only at its creation. */
export const SESSION_LIMIT_MS = 12 * 3_600_000;
