import { conflictOf, OPERATIONS, type Operation, STATES, type State } from "../../agent/runtime/index.ts";

const CELLS = ["Waits", "Refused", "Aborts"] as const;

/** The lock conflict table, with one row per operation or state that holds a lock. */
export function conflictTable(): string {
  const requests = Object.keys(OPERATIONS) as Operation[];
  const rows = [...requests, ...(Object.keys(STATES) as State[])].map((operation) => {
    const cells = CELLS.map((cell) =>
      requests.filter((request) => conflictOf({ operation }, { operation: request }) === cell).join(", "),
    );
    return `| **${operation}** | ${cells.join(" | ")} |\n`;
  });
  return `| in progress | these wait | these are refused | these abort it |\n|---|---|---|---|\n${rows.join("")}`;
}
