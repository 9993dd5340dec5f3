/** `kubectl quorate promote --dry-run`. The plugin predicts the outcome itself, and creates no Promotion. */
import { forecastPromotion, type PromotionForecast } from "../../controllers/mirrors/index.ts";
import { CLUSTER_PEERS, GUEST_MIRRORS, GUESTS, type GuestMirror, REPLICATION_POLICIES } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { ForbiddenError, InvalidError } from "../../lib/kube/index.ts";
import { ageOf } from "../shared/age.ts";
import { listIfServed, readCluster } from "../shared/cluster-view.ts";
import { clock, type Format, show } from "../shared/command-line.ts";
import type { Connection } from "../shared/connection.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";
import type { Style } from "../shared/palette.ts";
import { table } from "../shared/table.ts";

type Report = Omit<PromotionForecast, "newGuest">;

/** Prints what a promotion would do for each guest. Then throws NotPromoted if one of them cannot be promoted. */
export async function dryRun(
  at: Connection,
  records: readonly GuestMirror[],
  asked: Parameters<typeof forecastPromotion>[2],
  format: Format,
): Promise<void> {
  const { client, namespace } = at;
  const [view, peers, guestMirrors, replicationPolicies] = await Promise.all([
    readCluster(client, namespace, clock.wallMs()),
    listIfServed(client, CLUSTER_PEERS, namespace),
    listIfServed(client, GUEST_MIRRORS, namespace),
    listIfServed(client, REPLICATION_POLICIES, namespace),
  ]);
  const guests: Report[] = [];
  for (const forecast of forecastPromotion(
    { ...view, peers, guestMirrors, replicationPolicies },
    records,
    asked,
    view.nowMs,
  ))
    guests.push(await validated(at, forecast));
  const loss =
    asked.type === "Planned" ? "The peer would send the rest first." : "What was written after the copy would be lost.";
  show(
    format,
    { type: asked.type, guests },
    (nowMs, style) => `${tableOf(guests, nowMs, style)}\n${loss} Nothing was changed.\n`,
  );
  const blocked = guests.filter(({ outcome }) => outcome === "Blocked").map(({ name }) => name);
  if (blocked.length > 0) throw new QuorateError("NotPromoted", `${blocked.join(", ")} cannot be promoted at present`);
}

/** Validates the Guest that a promotion would create with a server-side dry run, as the controllers do. */
async function validated({ client }: Connection, { newGuest, ...report }: PromotionForecast): Promise<Report> {
  if (newGuest === undefined || report.obstacle !== undefined) return report;
  try {
    await client.create(GUESTS, newGuest, { dryRun: true, ...AS_PLUGIN });
    return report;
  } catch (error) {
    if (error instanceof ForbiddenError)
      return { ...report, warnings: [...report.warnings, `its definition could not be validated: ${error.message}`] };
    if (!(error instanceof InvalidError)) throw error;
    const obstacle = { reason: "NotAccepted", message: `its definition is not valid at this site: ${error.message}` };
    return { ...report, outcome: "Blocked", obstacle };
  }
}

function tableOf(guests: readonly Report[], nowMs: number, style: Style): string {
  const { colours } = style;
  const outcomes = {
    Started: { text: "yes", paint: colours.good },
    Promoted: "stays stopped",
    Blocked: { text: "no", paint: colours.bad },
  };
  const rows = guests.map(({ name, outcome, nodeName = "", dataTime, obstacle, warnings }) => [
    name,
    outcomes[outcome],
    nodeName,
    ageOf(dataTime, nowMs) ?? "",
    [...(obstacle ? [obstacle.message] : []), ...warnings].join(". "),
  ]);
  return table(["GUEST", "STARTS", "NODE", "COPY AGE", "MISSING"], rows, style);
}
