import { deriveTimings } from "../../controllers/ha/step/index.ts";

type Settings = Parameters<typeof deriveTimings>[0];
type Timings = Extract<ReturnType<typeof deriveTimings>, { ok: true }>["timings"];

/** The tables of the manual that show fence timings, and the page of each. */
export const TIMING_TABLES: readonly { page: string; name: string; render: () => string }[] = [
  { page: "docs/concepts/fencing.md", name: "settings", render: bySettings },
  { page: "docs/how-to/failover.md", name: "timeline", render: timeline },
  { page: "docs/internals/fencing-protocol.md", name: "terms", render: terms },
];

const DEFAULTS: Settings = { nodes: 3 };

function bySettings(): string {
  const clusters: Settings[] = [{ nodes: 3 }, { nodes: 16 }, { nodes: 32 }, { nodes: 2, qdevice: true }];
  const settings = [
    [10, 3000],
    [5, 1000],
    [5, 3000],
    [10, 1000],
    [20, 3000],
  ] as const;
  const rows = settings.map(([watchdogTimeoutSeconds, tokenMilliseconds]) => {
    const of = (cluster: Settings) => timingsOf({ ...cluster, watchdogTimeoutSeconds, tokenMilliseconds });
    const bounds = clusters.map((cluster) => seconds(of(cluster).recoveryBound.milliseconds));
    return [`${watchdogTimeoutSeconds} s`, `${tokenMilliseconds} ms`, seconds(resetAfter(of(DEFAULTS))), ...bounds];
  });
  const names = clusters.map(({ nodes, qdevice }) => `recovery, ${nodes} nodes${qdevice ? " and QDevice" : ""}`);
  return table(["watchdog", "token", "reset, 3 nodes", ...names], rows);
}

function timeline(): string {
  const timings = timingsOf(DEFAULTS);
  const { contactAge, quorumProofAge, membershipChange, silenceDelay, recoveryBound } = timings;
  const events: [milliseconds: number, what: string][] = [
    [contactAge.milliseconds, "The host has no proof of quorum: its pings are unanswered"],
    [contactAge.milliseconds + quorumProofAge.milliseconds, "Its keeper pets the watchdog for the last time"],
    [membershipChange.milliseconds, "The other hosts form a membership without it"],
    [resetAfter(timings), "**The watchdog has reset the host**"],
    [
      recoveryBound.milliseconds,
      `A majority has had no contact with it for ${seconds(silenceDelay.milliseconds)}. The node is fenced, and **its guests are ordered to start elsewhere**`,
    ],
  ];
  return table(
    ["time", "event"],
    events.map(([milliseconds, what]) => [seconds(milliseconds), what]),
  );
}

function terms(): string {
  const names: [symbol: string, field: keyof Timings][] = [
    ["T", "membershipChange"],
    ["D", "contactAge"],
    ["F", "quorumProofAge"],
    ["F_L", "leaseAge"],
    ["W", "watchdog"],
    ["S", "silenceDelay"],
    ["M", "fenceDelay"],
    ["L", "leaseDuration"],
    ["", "reportFreshness"],
    ["", "recoveryBound"],
  ];
  const [small, large] = [timingsOf(DEFAULTS), timingsOf({ nodes: 16 })];
  const rows = names.map(([symbol, field]) => [
    `${symbol} \`${field}\``.trim(),
    `${small[field].milliseconds}`,
    `${large[field].milliseconds}`,
    small[field].because,
  ]);
  return table(["term", "3 nodes, ms", "16 nodes, ms", "derivation for 3 nodes"], rows);
}

/** D + F + W: how long a host survives without contact to a majority. */
function resetAfter({ contactAge, quorumProofAge, watchdog }: Timings): number {
  return contactAge.milliseconds + quorumProofAge.milliseconds + watchdog.milliseconds;
}

function timingsOf(settings: Settings): Timings {
  const result = deriveTimings(settings);
  if (!result.ok) throw new TypeError(result.message);
  return result.timings;
}

/** Rounded up, so that a bound stays a bound. */
function seconds(milliseconds: number): string {
  return `${(Math.ceil(milliseconds / 100) / 10).toFixed(1)} s`;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`;
  return [line(head), `|${"---|".repeat(head.length)}\n`, ...rows.map(line)].join("");
}
