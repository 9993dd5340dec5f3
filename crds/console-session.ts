/** The maximum lifetime of a ConsoleSession. It is limited because the user's rights are checked only at creation. */
export const SESSION_LIMIT_MS = 12 * 3_600_000;
