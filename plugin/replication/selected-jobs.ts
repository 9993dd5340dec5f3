import { GUESTS, REPLICATION_JOBS } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { type SelectionFlags, selectedNames } from "../shared/selection.ts";

/** The given jobs, all jobs, or those of the Guests that `-l` selects. @throws QuorateError NothingSelected */
export async function selectedJobs(
  client: Pick<KubeApi, "list">,
  namespace: string,
  names: readonly string[],
  flags: SelectionFlags,
): Promise<readonly string[]> {
  if (flags.selector === undefined) return selectedNames(client, REPLICATION_JOBS, namespace, names, flags);
  const guests = await selectedNames(client, GUESTS, namespace, [], flags);
  const { items } = await client.list(REPLICATION_JOBS, { namespace });
  const jobs = items.filter(({ spec }) => guests.includes(spec.guestName)).map(({ metadata }) => metadata.name);
  if (jobs.length > 0) return jobs.sort();
  throw new QuorateError("NothingSelected", `no Guest with the labels "${flags.selector}" has a ReplicationJob`);
}
