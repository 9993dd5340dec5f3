/** Finds the disks that a failover left on a host, and that no job will turn into recovery points. Pure. */
import { disksOf, guestsByName, isActiveJob, jobsByGuest, type Problem } from "../../crds/index.ts";
import type { ClusterView } from "../shared/cluster-view.ts";

type View = Pick<ClusterView, "guests" | "resources" | "jobs" | "inventories">;

export function leftDisks({ guests, resources, jobs, inventories }: View): Problem[] {
  return resources.flatMap(({ metadata: { name, namespace }, status }): Problem[] => {
    const { sourceNodeName: node, lossless, startTime } = status?.lastFailover ?? {};
    const guest = guestsByName(guests).get(name);
    if (guest === undefined || startTime === undefined || lossless || guest.status?.lastNodeName === node) return [];
    const { disks = [] } = inventories.find(({ metadata }) => metadata.name === node)?.status ?? {};
    const own = jobsByGuest(jobs).get(name) ?? [];
    const isServed = own.some((job) => isActiveJob(job) && job.status?.targetNodeName === node);
    if (isServed || !disksOf(guest, disks).some(({ role }) => role === "Own")) return [];
    const title = "A failover left writes behind";
    const cause = `its old disks on ${node} may hold writes that no other disk has, and they stay there`;
    const remedy = `Create or resume a ReplicationJob to ${node}, which keeps those writes as a recovery point.`;
    const message = `${cause}. ${remedy} See kubectl quorate disks ${name} -n ${namespace}`;
    const conditions = [{ type: "LeftDisks", status: "True", reason: "LostWrites", message } as const];
    const [kind, type] = ["HAResource", "HAResource LeftDisks"];
    const command = `quorate disks ${name}`;
    return [
      {
        key: `${type} ${name}`,
        type,
        severity: "Warning",
        delaySeconds: 0,
        kind,
        name,
        title,
        cause,
        remedy,
        command,
        conditions,
      },
    ];
  });
}
