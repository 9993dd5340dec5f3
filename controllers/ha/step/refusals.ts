/** Why the CRM refuses a user's request, such as a guest's move: internal name -> the reason shown in the API. */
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
