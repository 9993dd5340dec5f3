import { h, render, type VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Badge, View } from "../model.ts";
import { activity, failover, host } from "./details.ts";
import { Guests, guest } from "./guests.ts";
import { connect, linkState, route, useRedraw, viewPath } from "./link.ts";
import { overview } from "./overview.ts";
import { type Content, el, note } from "./parts.ts";
import { images } from "./settings.ts";

const SECTIONS = {
  "": "Overview",
  guests: "Guests",
  images: "Images",
  activity: "Activity",
  failover: "Last failover",
};

interface Staleness {
  readonly title: string;
  readonly text: string;
}

function App(): Content {
  useRedraw("news");
  const [showsLast, setShowsLast] = useState(false);
  const main = useRef<HTMLElement>(null);
  const path = viewPath();
  const shown = linkState.shown?.path === path ? linkState.shown : undefined;
  const doubt = doubtOf(shown?.outOfDate);
  const [section = "", name] = route();
  useEffect(() => {
    const place = name || SECTIONS[section as keyof typeof SECTIONS];
    document.title = [doubt?.title, place, linkState.heartbeat?.namespace, "Quorate"].filter(Boolean).join(" · ");
    if (doubt === undefined) setShowsLast(false);
  });
  useEffect(() => {
    scrollTo(0, 0);
    if (location.hash !== "") main.current?.focus({ preventScroll: true });
  }, [path]);
  const toggle = el(
    "button",
    { onClick: () => setShowsLast(!showsLast) },
    `${showsLast ? "Hide" : "Show"} the last known state`,
  );
  return [
    topBar(section, doubt),
    el(
      "main",
      { ref: main, tabIndex: -1 },
      doubt &&
        el("div.banner.bad.doubt", { role: "alert" }, el("h1", doubt.title), el("p", doubt.text), shown && toggle),
      el(
        doubt ? "div.view.stale" : "div.view",
        { key: path, hidden: doubt !== undefined && !showsLast },
        shown === undefined ? el("p.note.loading", "Loading…") : contentOf(shown.view, doubt === undefined),
      ),
    ),
    el("footer.end", el("a", { href: "licenses.txt" }, "Licenses")),
    el("div", { id: "toasts", role: "status" }),
  ];
}

/** Why the displayed state may be stale; undefined while it is live. */
function doubtOf(outOfDate: string | undefined): Staleness | undefined {
  const lost = linkState.heartbeat?.lost;
  if (linkState.isCutOff)
    return {
      title: "No connection to the plugin",
      text: "kubectl quorate ui has ended or is suspended. Start it again, and open the new address that it prints.",
    };
  if (lost !== undefined)
    return {
      title: "No connection to the API server",
      text: `The state of the cluster is not known. Guests keep running without the API server, and this page reconnects by itself.\n${lost}`,
    };
  return outOfDate === undefined ? undefined : { title: "The cluster does not report", text: outOfDate };
}

function topBar(section: string, doubt: Staleness | undefined): VNode {
  const { namespace, user } = linkState.heartbeat ?? {};
  const state: Badge = doubt
    ? { text: "Not live", tone: "bad" }
    : namespace
      ? { text: "Live", tone: "good" }
      : { text: "Connecting", tone: "idle" };
  const links = Object.entries(SECTIONS).map(([path, title]) =>
    el("a", { href: `#/${path}`, "aria-current": path === (section === "hosts" ? "" : section) && "page" }, title),
  );
  return el(
    "header.top",
    el("a.brand", { href: "#/" }, el("img", { src: "ui/page/icon.svg", alt: "" }), "Quorate", note(namespace)),
    el("nav.tabs", { "aria-label": "Cluster" }, links),
    el("div.who", note(user), el(`span.status.${state.tone}`, state.text)),
  );
}

function contentOf(view: View, isKnown: boolean): Content {
  switch (view.kind) {
    case "overview":
      return overview(view, isKnown);
    case "guests":
      return h(Guests, view);
    case "guest":
      return guest(view, route()[2]);
    case "host":
      return host(view);
    case "images":
      return images(view);
    case "activity":
      return activity(view);
    case "failover":
      return failover(view);
    case "missing":
      return el("div.card.empty", el("h1", view.title), note(view.message));
  }
}

connect();
render(h(App, null), document.body.appendChild(document.createElement("div")));
