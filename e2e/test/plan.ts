/** Selects the files of a long run. */
import { share } from "../../lib/testing/long.ts";
import { filesOf, runsAlone, SUITES, TOPICS } from "./topics.ts";

/** One file with one environment: the unit that runs and resumes. */
export interface Job {
  readonly id: string;
  readonly suite: string;
  readonly topic: string;
  readonly file: string;
  readonly env: Readonly<Record<string, string>>;
  readonly isAlone: boolean;
}

const GROUPS = new Map([
  ["simulated", /^(simulator|planted|conformance|.*-simulated)$/],
  ["on-zfs-fuse", /^(replication|adoption|file-systems|mirrors)$/],
  ["on-btrfs", /btrfs$/],
  ["live-lab", /^live(-faults)?$/],
  ["ha-lab", /^(engine|outages|isolation|cold-start)$/],
]);

/** The topic of that name, or else the topics of that group or with that prefix. */
export function topicsNamed(word: string): string[] {
  if (Object.hasOwn(TOPICS, word)) return [word];
  return Object.keys(TOPICS).filter((name) => GROUPS.get(word)?.test(name) ?? name.startsWith(`${word}-`));
}

export const isSuite = (word: string): boolean => word === "all" || Object.hasOwn(SUITES, word);

/**
 * @param words suites, which are sampled, and topics, which run with their whole matrices
 * @param seed chooses the sample; empty for full depth
 */
export function planOf(words: readonly string[], seed: string): Job[] {
  const named = words.filter((word) => !isSuite(word)).flatMap(topicsNamed);
  const rotating = Object.keys(TOPICS).filter((name) => TOPICS[name]?.runs === "BySeed");
  const chosen = share(rotating, { seed });
  const jobs = Object.entries(SUITES).flatMap(([suite, topics]) =>
    Object.entries(topics).flatMap(([name, topic]) => {
      const isAsked = words.includes("all") || words.includes(suite);
      const isAtDepth = seed === "" || topic.runs === undefined || chosen.includes(name);
      if (!named.includes(name) && !(isAsked && isAtDepth)) return [];
      const env = { ...topic.env, QUORATE_LONG: "1", QUORATE_SHARE_SEED: named.includes(name) ? "" : seed };
      return filesOf(topic).map((file) => {
        const id = [file, ...Object.values(topic.env ?? {})].join(" ");
        return { id, suite, topic: name, file, env, isAlone: runsAlone(topic) };
      });
    }),
  );
  const preferred = [...jobs.filter(({ topic }) => named.includes(topic)), ...jobs];
  return jobs.filter((job) => job === preferred.find(({ id }) => id === job.id));
}
