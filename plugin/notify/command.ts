/** `kubectl quorate notify`: tests the delivery of the cluster's notifications. */

import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import { CLUSTERS, NOTIFICATION_TEST_ANNOTATION } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { findCluster } from "../shared/cluster-view.ts";
import { print, withConnection } from "../shared/command-line.ts";
import { type Connection, objectName } from "../shared/connection.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";
import { examples } from "../shared/help.ts";
import { addWaitFlags, type WaitFlags, waiterOf, waitForObject } from "../shared/waiting.ts";

export function addNotify(top: Command): void {
  const notify = top
    .command("notify")
    .description("test the receivers of notifications")
    .addHelpText("after", examples("notify test"))
    .helpCommand(false);
  addWaitFlags(
    notify
      .command("test")
      .description("send a sample from the controllers, and show the result")
      .addHelpText("after", examples("notify test chat"))
      .argument("[receiver]", "name of a receiver, or heartbeat [all]", objectName),
    "ByDefault",
    "it is delivered",
    "1m",
    "no limit",
  ).action(withConnection(test));
}

/** Has the controllers send a test notification, so that their permissions and network path are tested too. */
async function test(connection: Connection, only: string | undefined, flags: WaitFlags): Promise<void> {
  const { client, namespace } = connection;
  const { metadata, spec } = await findCluster(client, namespace);
  const { receivers = [], heartbeat } = spec.notifications ?? {};
  const all = [...receivers.map(({ name }) => name), ...(heartbeat ? ["heartbeat"] : [])];
  const names = all.filter((name) => name === (only ?? name));
  if (names.length === 0) {
    const which = only === undefined ? "" : ` "${only}"`;
    const remedy = all.length > 0 ? `it has ${all.join(", ")}` : "add one to spec.notifications";
    throw new QuorateError("NoReceiver", `Cluster "${metadata.name}" has no receiver${which}; ${remedy}`);
  }
  const key = { namespace, name: metadata.name };
  const request = `${randomUUID()}${only === undefined ? "" : `/${only}`}`;
  const patch = { metadata: { annotations: { [NOTIFICATION_TEST_ANNOTATION]: request } } };
  await client.mergePatch(CLUSTERS, key, patch, AS_PLUGIN);
  if (!flags.wait) return print("test requested\n");
  const goal = { type: CLUSTERS, name: key.name, advice: "Check that the controllers run" };
  const failures = await waitForObject(connection, goal, waiterOf(flags), (cluster) => {
    const status = cluster.status?.notifications;
    return status?.lastTest === request
      ? (status.failures ?? []).filter(({ name }) => names.includes(name))
      : undefined;
  });
  for (const name of names) if (!failures.some((each) => each.name === name)) print(`${name}: delivered\n`);
  if (failures.length > 0)
    throw new QuorateError("DeliveryFailed", failures.map(({ name, message }) => `${name}: ${message}`).join("\n"));
}
