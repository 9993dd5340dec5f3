import type { WebSocket } from "ws";
import { GUEST_MIRRORS } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { listIfServed, type Reader, readCluster } from "../../shared/cluster-view.ts";
import { clock } from "../../shared/command-line.ts";
import { encode } from "../messages.ts";
import type { UsageSessions } from "./sessions.ts";
import { type Answers, isSilent, loadView, nodesOf, type Objects, type Subject } from "./view.ts";

/** How often agents are polled for the usage graphs. It equals the interval at which they take samples. */
const ASK_MS = 10_000;
/** A browser with this much unread WebSocket data, such as a frozen tab, is disconnected. */
const MAX_UNREAD_BYTES = 4 * 1024 * 1024;

interface Sources {
  readonly objects: Reader;
  readonly namespace: string;
  readonly usage: UsageSessions;
}

/** Parses a WebSocket path of the form `Usage/SECTION/NAME/RANGE`; undefined for any other path. */
export function subjectAt(path = ""): Subject | undefined {
  const [, section, name, range] = /^Usage\/(hosts|guests)\/([a-z0-9][a-z0-9.-]{0,252})\/(Hour|Day)$/.exec(path) ?? [];
  return range === undefined ? undefined : ({ section, name, range } as Subject);
}

/** Polls agents for the usage graphs, and updates the browser after each answer, so a slow agent delays no other. */
export function serveLoad(page: WebSocket, { objects, namespace, usage }: Sources, subject: Subject): void {
  const answers = new Map<string, Answers>();
  const asking = new Set<string>();
  const send = (cluster: Objects) => {
    const view = loadView({ ...cluster, nowMs: clock.wallMs() }, subject, answers);
    if (page.bufferedAmount > MAX_UNREAD_BYTES) page.terminate();
    else page.send(encode(view));
  };
  const ask = async (cluster: Objects, node: string) => {
    const keep = (news: Answers) => {
      answers.set(node, { ...answers.get(node), ...news });
      send(cluster);
    };
    if (isSilent(cluster, node)) return keep({ problem: `The agent of ${node} does not report.` });
    const guest = cluster.guests.find(({ metadata }) => metadata.name === subject.name);
    const uid = subject.section === "guests" ? (guest?.metadata.uid ?? "") : undefined;
    asking.add(node);
    try {
      const history = await usage.ask(node, (session) => session.history(subject.range, uid));
      keep({ history: { ...history, atMs: clock.wallMs() }, problem: undefined });
      if (subject.section === "hosts") keep({ pools: await usage.ask(node, (session) => session.pools()) });
    } catch (error) {
      keep({ problem: problemOf(error, node) });
    } finally {
      asking.delete(node);
    }
  };
  const round = async () => {
    const guestMirrors = await listIfServed(objects, GUEST_MIRRORS, namespace);
    const cluster = { ...(await readCluster(objects, namespace, clock.wallMs())), guestMirrors };
    const nodes = nodesOf(cluster, subject);
    if (nodes.length === 0) send(cluster);
    await Promise.all(nodes.filter((node) => !asking.has(node)).map((node) => ask(cluster, node)));
  };
  // If reading the cluster fails, just close the graphs' socket. The page shows the error anyway, and reconnects.
  const tryRound = () => void round().catch(() => page.close());
  const timer = setInterval(tryRound, ASK_MS);
  page.once("close", () => clearInterval(timer));
  tryRound();
}

function problemOf(error: unknown, node: string): string {
  const { reason, message } = classify(error);
  if (reason === "Forbidden" && message.includes('cannot create resource "consolesessions"'))
    return "Graphs and pools come from the agents, and you may not open a session with them. The role quorate-operator allows it.";
  return `No answer from ${node}: ${message}`;
}
