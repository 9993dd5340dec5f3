import type { Command } from "commander";
import { HA_POLICIES, REPLICATION_POLICIES } from "../../crds/index.ts";
import { mirrorReports, readMirroring } from "../reports/mirrors.ts";
import { listIfServed, readCluster, readWarnings, type Safeguard } from "../shared/cluster-view.ts";
import { clock, type Format, formatOption, show, withConnection } from "../shared/command-line.ts";
import { type Connection, objectName } from "../shared/connection.ts";
import { notFound } from "../shared/failures.ts";
import { examples } from "../shared/help.ts";
import { whyReport } from "./report.ts";
import { explainResource } from "./show.ts";

export function addWhy(top: Command): void {
  top
    .command("why")
    .description("explain the node and the state of a guest")
    .addHelpText("after", examples("why web1"))
    .argument("<guest>", "name of the guest", objectName)
    .addOption(formatOption())
    .action(withConnection(explain));
}

async function explain({ client, namespace }: Connection, guest: string, format: Format): Promise<void> {
  const view = await readCluster(client, namespace, clock.wallMs());
  if (![...view.resources, ...view.guests].some(({ metadata }) => metadata.name === guest))
    throw notFound("HAResource", "haresources", guest, namespace);
  const mirrors = mirrorReports(await readMirroring(client, namespace));
  const policies = await Promise.all(
    [HA_POLICIES, REPLICATION_POLICIES].map((type) => listIfServed<Safeguard>(client, type, namespace)),
  );
  const warnings = await readWarnings(client, namespace, "HAResource", guest);
  const report = whyReport(view, guest, warnings, mirrors, policies.flat());
  show(format, report, (nowMs, style) => explainResource(report, nowMs, style));
}
