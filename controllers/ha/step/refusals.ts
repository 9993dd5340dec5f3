/** All reasons for which a request of an operator can be refused, and how the API spells them. */
export const REFUSALS = {
  "not-under-ha": "NotUnderHa",
  "target-not-online": "TargetNotOnline",
  "watchdog-unavailable": "WatchdogUnavailable",
  "must-stay-apart": "MustStayApart",
  "target-storage": "TargetCannotStart",
  "data-elsewhere": "NewestDataElsewhere",
  "not-live": "LiveUnavailable",
  "already-there": "AlreadyThere",
  "already-stopped": "AlreadyStopped",
} as const satisfies Record<string, string>;

export type Refusal = keyof typeof REFUSALS;
