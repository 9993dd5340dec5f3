/** The problems of `kubectl quorate status`, grouped, the worst first, each with what to do. */
import { type Problem as Found, rankOfProblem } from "../../../crds/index.ts";
import { problemsIn } from "../../reports/attention.ts";
import type { Problem } from "../model.ts";
import { byNumber, type Scene } from "./scene.ts";

const MOST_OBJECTS = 3;

export function problemsOf(scene: Scene, only: (problem: Found) => boolean = () => true): Problem[] {
  const found = problemsIn(scene.cluster, scene.safeguards).filter((each) => !each.isSymptom && only(each));
  return [...Map.groupBy(found, ({ type }) => type)]
    .sort(([a], [b]) => rankOfProblem(a) - rankOfProblem(b))
    .flatMap(([, problems]) =>
      groupOf(
        scene,
        problems.toSorted((a, b) => byNumber(a.name, b.name)),
      ),
    );
}

function groupOf(scene: Scene, problems: readonly Found[]): Problem[] {
  if (problems[0] === undefined) return [];
  const { title, severity, remedy, command } = problems[0];
  const objects = problems.slice(0, MOST_OBJECTS).map(({ kind, name, cause }) => ({
    name,
    path: pathOf(scene, kind, name),
    message: cause.replaceAll(`${kind} "${name}": `, ""),
  }));
  const tone = severity === "Critical" ? "bad" : "warn";
  return [{ title, tone, objects, more: problems.length - objects.length, remedy, command: scene.kubectl(command) }];
}

function pathOf({ status }: Scene, kind: string, name: string): string | undefined {
  if (kind === "ClusterNode") return `hosts/${name}`;
  if (kind === "Guest" || kind === "HAResource") return `guests/${name}`;
  if (kind === "GuestMirror") return status.guests.some((guest) => guest.name === name) ? `guests/${name}` : "guests";
  const job = kind === "ReplicationJob" ? status.replicationJobs.find((each) => each.name === name) : undefined;
  return job && `guests/${job.guestName}`;
}
