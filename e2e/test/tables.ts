/** What `make test-topics` and `make test-long` print. */
import type { TopicRun } from "./history.ts";
import { byMergedName, MERGED } from "./merged.ts";
import type { Minutes } from "./minutes.ts";
import { runsAlone, TOPICS } from "./topics.ts";

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export function listOfTopics(minutes: Minutes): string {
  const line = (label: string, parts: readonly string[], about = "") => {
    const known = parts.flatMap((part) => minutes[part] ?? []);
    return `${label.padEnd(22)}${(known.length < parts.length ? "" : `${sum(known)} min`).padStart(7)}  ${about}`;
  };
  const lines = [...byMergedName(Object.keys(TOPICS))].flatMap(([name, parts]) =>
    parts.includes(name)
      ? line(name, parts, TOPICS[name]?.about)
      : [
          line(name, parts, MERGED[name]?.about),
          ...parts.map((part) => line(`  ${part}`, [part], TOPICS[part]?.about)),
        ],
  );
  const measured = Object.values(minutes);
  const total = `${measured.length} of ${Object.keys(TOPICS).length} topics and parts are measured: ${sum(measured)} minutes`;
  const shares = Object.entries(TOPICS).map(([name, topic]) => (minutes[name] ?? 0) / (runsAlone(topic) ? 1 : 2));
  return [...lines, "", `${total}, or ${Math.ceil(sum(shares))} in one run`].join("\n");
}

/** A merged topic takes one row if all its parts have passed on one revision. Otherwise each part has its own. */
export function tableOf(names: readonly string[], runs: ReadonlyMap<string, TopicRun>): string {
  const rows = [...byMergedName(names)].flatMap(([name, parts]) => {
    const passed = parts.flatMap((part) => runs.get(part) ?? []).filter((run) => run.hasPassed);
    const [revision = "", ...others] = new Set(passed.map((run) => run.revision));
    if (parts.includes(name) || passed.length < parts.length || others.length > 0)
      return parts.map((part) => rowOf(part, runs.get(part)));
    return [[name, revision, `${sum(passed.map((run) => run.minutes))}`, `passed (${parts.length} parts)`]];
  });
  const passed = rows.filter((row) => row[3]?.startsWith("passed")).length;
  const minutes = sum([...runs.values()].map((run) => run.minutes));
  return [
    ["TOPIC", "COMMIT", "MINUTES", "RESULT"],
    ...rows,
    ["total", "", `${minutes}`, `${passed} of ${rows.length} rows passed`],
  ]
    .map(
      ([topic = "", commit = "", time = "", result]) =>
        `${topic.padEnd(20)}${commit.padEnd(17)}${time.padStart(7)}  ${result}`,
    )
    .join("\n");
}

function rowOf(name: string, run: TopicRun | undefined): string[] {
  if (run === undefined) return [name, "", "", "not run"];
  const result = run.hasPassed ? "passed" : run.hasFailed ? "FAILED" : "INCOMPLETE";
  return [name, run.revision, `${run.minutes}`, `${result} (${run.counts})`];
}
