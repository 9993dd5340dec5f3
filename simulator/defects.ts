/**
 * Deliberate bugs, injected one at a time to test that the simulator's random search finds them. Each disables one
 * safeguard by altering a component's inputs or outputs, so the production code stays unchanged.
 */
import { CLUSTER_NODES, CRM_HOLDER, HA_RESOURCES, type HAResource, nodeOfLease } from "../crds/index.ts";
import { QuorateError } from "../lib/errors.ts";
import { type KubeObject, LEASES, type Lease, leaseHolder, type ResourceType } from "../lib/kube/index.ts";
import { type Change, changed, withReport } from "./defect-objects.ts";
import { DATA_DEFECTS } from "./disks/data-defects.ts";
import { LEDGER_DEFECTS } from "./ledger-defects.ts";
import { LIVE_DEFECTS } from "./live/defects.ts";
import { STATUS_DEFECTS } from "./protection/defects.ts";
import { RESTORED_DEFECTS } from "./safety-defects.ts";
import { type Seams, through } from "./seams.ts";
import { SITE_DEFECTS } from "./sites/defects.ts";
import type { Defect, Stage } from "./stage.ts";
import { SYNC_DEFECTS } from "./sync/defects.ts";

/** Injects a deliberate bug by falsifying the objects of one kind as the controllers read them. */
function controllersSee<T extends KubeObject>(type: ResourceType<T>, see: (object: T, world: Stage) => Change<T>) {
  return (world: Stage): Seams => ({
    controllers: (client) => through(client, { see: changed(type, (object) => see(object, world)) }),
  });
}

export const DEFECTS: Readonly<Record<string, Defect>> = {
  "fence-delay-too-short": {
    summary: "the CRM waits for a third of the time that a watchdog takes to fire",
    plant: () => ({ watchdogSlowness: 3 }),
  },
  "fence-lost-agent": {
    summary: "a node whose agent is lost counts as gone, although it is a member",
    plant: controllersSee(LEASES, (lease, world) =>
      withReport(lease, (report) => {
        const isLost = (name: string) =>
          name !== "" && name !== nodeOfLease(lease.metadata.name) && !world.host(name).agentRuns;
        const { members, names = [] } = report;
        const stays = (_: unknown, i: number) => !isLost(names[i] ?? "");
        return { ...report, members: members.filter(stays), names: names.filter(stays) };
      }),
    ),
  },
  "fence-on-api-outage": {
    summary: "the keeper pets only while the API server is reachable",
    plant: (world) => ({
      corosync: (quorum, node) => ({ ...quorum, quorate: quorum.quorate && !world.host(node).link.state.cut }),
    }),
  },
  "stale-quorum-proof": {
    summary: "the keeper goes on petting with the last proof of quorum, however old",
    plant: () => {
      const proven = new Set<string>();
      return {
        corosync: (quorum, node) => {
          if (quorum.quorate) proven.add(node);
          return { ...quorum, quorate: proven.has(node) };
        },
      };
    },
  },
  "keeper-closes-on-exit": {
    summary: "a keeper that ends closes the watchdog in passing",
    plant: () => ({ keeperCloses: true }),
  },
  "starts-unarmed": {
    summary: "the agent takes the watchdog for armed without asking",
    plant: () => ({
      keeperLine: (line) => async (request, timeoutMs) => {
        const reply = await line(request.op === "arm" ? { op: "status" } : request, timeoutMs);
        return "armed" in reply ? { ...reply, armed: true, timeoutSeconds: reply.askedSeconds ?? 10 } : reply;
      },
    }),
  },
  "lease-kept": {
    summary: "the CRM never gives the lease of a fenced node back",
    plant: (world) => ({
      controllers: (client) =>
        through(client, {
          write: (type, object) => {
            if (type.plural !== LEASES.plural || leaseHolder(object as Lease) !== "") return object;
            const now = world.api.peek(LEASES, object.metadata);
            return now !== undefined && leaseHolder(now) === CRM_HOLDER ? undefined : object;
          },
        }),
    }),
  },
  "restart-counter-ignored": {
    summary: "the agent tries to start a guest more often than its policy allows",
    plant: () => ({
      agent: (client) =>
        through(client, {
          see: changed(HA_RESOURCES, ({ spec }) => ({ spec: { ...spec, maxRestarts: spec.maxRestarts + 5 } })),
        }),
    }),
  },
  "relocation-counter-ignored": {
    summary: "the CRM never has enough of moving a guest that does not start",
    plant: controllersSee(HA_RESOURCES, ({ spec }) => ({ spec: { ...spec, maxRelocations: 1000 } })),
  },
  "result-lost": {
    summary: "an agent that cannot write a result does not write it again",
    plant: (world) => {
      const lost = new Set<string>();
      return {
        agent: (client, node) =>
          through(client, {
            write: (type, object) => {
              const { result } = (object as HAResource).status ?? {};
              if (type.plural !== HA_RESOURCES.plural || result === undefined) return object;
              if (!world.host(node).link.isGood) lost.add(result.uid);
              return lost.has(result.uid) ? undefined : object;
            },
          }),
      };
    },
  },
  "proof-begins-anew": {
    summary:
      "the proof that a node is gone begins anew with each renewal of a reporter's lease, and silence is no proof",
    plant: controllersSee(LEASES, (lease) =>
      withReport(lease, ({ silences: _, ...report }) => ({
        ...report,
        ringId: `${report.ringId}.${lease.metadata.resourceVersion}`,
      })),
    ),
  },
  "declared-votes-count": {
    summary: "a node that never joined is waited for: its votes count in what a majority is of",
    plant: controllersSee(CLUSTER_NODES, ({ spec, status }) => ({ status: { ...status, votes: spec.votes } })),
  },
  ...RESTORED_DEFECTS,
  ...LEDGER_DEFECTS,
  ...STATUS_DEFECTS,
  ...DATA_DEFECTS,
  ...LIVE_DEFECTS,
  ...SYNC_DEFECTS,
  ...SITE_DEFECTS,
};

const NONE: Defect = { summary: "nothing is broken", plant: () => ({}) };

/** Looks up a deliberate bug to inject. "none" or undefined injects nothing. @throws QuorateError UnknownDefect */
export function defectNamed(name: string | undefined): Defect {
  if (name === undefined || name === "none") return NONE;
  const defect = Object.hasOwn(DEFECTS, name) ? DEFECTS[name] : undefined;
  if (defect) return defect;
  throw new QuorateError("UnknownDefect", `"${name}" is no known defect; there are ${Object.keys(DEFECTS).join(", ")}`);
}
