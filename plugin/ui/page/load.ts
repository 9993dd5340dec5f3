/** Shows a host's or guest's usage graphs and a host's storage pools, updated over a dedicated WebSocket. */
import { h } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { LoadView } from "../load/model.ts";
import { Graphs } from "./graphs.ts";
import { openSocket } from "./link.ts";
import { type Content, el, note } from "./parts.ts";
import { poolCard } from "./pools.ts";

const RECONNECT_MS = 3_000;
const RANGES = { Hour: "Last hour", Day: "Last day" };

/** The selected time range, kept when the user navigates to another host or guest. */
let chosenRange = "Hour";

/** Renders the resource usage graphs. @param path the host or guest, such as `hosts/n1` */
export function Load({ path }: { path: string }): Content {
  const [range, setRange] = useState(chosenRange);
  const [view, setView] = useState<LoadView | undefined>(undefined);
  useEffect(() => {
    chosenRange = range;
    // An update may have the graphs, but no storage pool usage yet. Keep the previous usage, unless a query failed.
    const take = (next: LoadView) =>
      setView((last) => ({ ...next, pools: next.pools ?? (next.notes.length > 0 ? undefined : last?.pools) }));
    return follow(`Usage/${path}/${range}`, take);
  }, [path, range]);
  const hasSamples = view !== undefined && view.runs.length > 0;
  const buttons = Object.entries(RANGES).map(([name, label]) =>
    el("button", { "aria-pressed": name === range, onClick: () => setRange(name) }, label),
  );
  return [
    el(
      "section.card.load",
      el("header", el("h2", "Load"), el("div.segments", buttons)),
      view?.notes.map((text) => el(hasSamples ? "p.note" : "p.banner.idle", { role: "status" }, text)),
      hasSamples ? h(Graphs, view) : !view?.notes.length && note(whyEmpty(view)),
    ),
    view?.pools !== undefined && poolCard(view.pools),
  ];
}

function whyEmpty(view: LoadView | undefined): string {
  return view === undefined || view.isWaiting
    ? "Asking the agent…"
    : "There are no samples in this period. An agent takes one every ten seconds of its host and of each running guest.";
}

/** Subscribes to usage data only while the tab is visible, as measuring runs host commands. Returns a stop function. */
function follow(path: string, take: (view: LoadView) => void): () => void {
  let socket: WebSocket | undefined;
  let again: ReturnType<typeof setTimeout> | undefined;
  const close = () => {
    clearTimeout(again);
    if (socket !== undefined) Object.assign(socket, { onclose: null, onmessage: null }).close();
  };
  const open = () => {
    close();
    if (document.hidden) return;
    socket = openSocket(path);
    socket.onmessage = ({ data }) => take(JSON.parse(data) as LoadView);
    socket.onclose = () => {
      again = setTimeout(open, RECONNECT_MS);
    };
  };
  document.addEventListener("visibilitychange", open);
  open();
  return () => {
    document.removeEventListener("visibilitychange", open);
    close();
  };
}
