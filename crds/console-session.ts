/** No ConsoleSession lasts longer. The rights of its user are checked only when it is created. */
export const SESSION_LIMIT_MS = 12 * 3_600_000;
