import type { VNode } from "preact";
import type { Badge, Host, Link, Overview, Peer, Reach } from "../model.ts";
import { problemCard, transferTable } from "./lists.ts";
import { age, badge, type Content, card, el, heading, hostLink, link, meter, note, table } from "./parts.ts";

export function overview(view: Overview, isKnown: boolean): Content {
  const { name, tiles, problems, transfers, hosts, links, peers, lastFence } = view;
  const fence = lastFence && [
    hostLink(lastFence.node),
    " was fenced ",
    age(lastFence.time),
    `, and ${lastFence.guests === 1 ? "1 guest was" : `${lastFence.guests} guests were`} recovered. `,
    link("failover", "Timeline and proof"),
  ];
  const recent =
    transfers.length === 0 ? note("No move, replication run or backup is on record.") : transferTable(transfers);
  return [
    heading(name, badge(isKnown ? verdictOf(view) : { text: "State unknown", tone: "idle" }), fence && note(fence)),
    el(
      "div.tiles",
      tiles.map(({ title, text, tone, detail }) =>
        el(`div.tile.${tone}`, el("h2", title), el("strong", text), note(detail)),
      ),
    ),
    problemCard(problems),
    hosts.length === 0
      ? el(
          "div.card.empty",
          el("h2", "No hosts yet"),
          note("Check the hosts with kubectl quorate check, then apply a ClusterNode for each."),
        )
      : el("section.hosts", { "aria-label": "Hosts" }, hosts.map(hostCard)),
    peers.length > 0 && card("Other sites", peerTable(peers)),
    el(
      "div.below",
      links.length > 0 && card("Cluster network", el("div.links", links.map(matrix)), legend()),
      hosts.length > 0 && card(link("activity", "Activity"), recent),
    ),
  ];
}

function verdictOf({ problems, tiles, hosts }: Overview): Badge {
  const tones = [...problems, ...tiles].map(({ tone }) => tone);
  if (hosts.length === 0) return { text: "No hosts yet", tone: "idle" };
  if (tones.includes("bad")) return { text: "In trouble", tone: "bad" };
  return tones.includes("warn") ? { text: "Needs attention", tone: "warn" } : { text: "Healthy", tone: "good" };
}

function peerTable(peers: readonly Peer[]): Content {
  const cells = (peer: Peer) => [
    peer.name,
    badge(peer.state),
    age(peer.heardTime),
    link("guests", peer.guests),
    age(peer.dataTime),
  ];
  return table(["Peer", "State", "Last contact", "Mirrored guests", "Oldest copy"], peers, cells);
}

function hostCard({ name, state, cpu, memory, guests, guestCount }: Host): VNode {
  const chips = guests.map((guest) => {
    const label = `${guest.name}: ${guest.state.text}`;
    return el(
      `a.chip.${guest.state.tone}`,
      { href: `#/guests/${guest.name}`, title: label, "aria-label": label },
      guest.name,
    );
  });
  const more = guestCount > guests.length && link(`hosts/${name}`, `and ${guestCount - guests.length} more`);
  return el(
    `article.card.host.${state.tone}`,
    { key: name },
    el("header", el("h2", hostLink(name)), badge(state)),
    meter("CPU", cpu),
    meter("Memory", memory),
    el("div.chips", guestCount === 0 ? note("No guests") : chips, more),
    el("footer", link(`hosts/${name}`, state.tone === "bad" ? "Details" : "What if this host is lost?")),
  );
}

const REACHES: Readonly<Record<Reach, readonly [sign: string, words: string, tone: string]>> = {
  up: ["✓", "reaches", "good"],
  slow: ["~", "is slow to", "warn"],
  down: ["✕", "does not reach", "bad"],
  unknown: ["?", "does not report on", "idle"],
  self: ["", "is", "self"],
};

function matrix({ title, nodes, rows }: Link): VNode {
  const cell = (reach: Reach, from = "", to = "") => {
    const [sign, phrase, tone] = REACHES[reach];
    return el(`td.${tone}`, { title: reach === "self" ? undefined : `${from} ${phrase} ${to}` }, sign);
  };
  return el(
    nodes.some(({ length }) => length > 3) ? "table.matrix.upright" : "table.matrix",
    el("caption", title),
    el(
      "thead",
      el(
        "tr",
        el("td"),
        nodes.map((node) => el("th", { scope: "col" }, el("span", node))),
      ),
    ),
    el(
      "tbody",
      rows.map((row, from) =>
        el(
          "tr",
          el("th", { scope: "row" }, nodes[from]),
          row.map((reach, to) => cell(reach, nodes[from], nodes[to])),
        ),
      ),
    ),
  );
}

function legend(): VNode {
  return el("p.note.legend", "As the host of each row sees it: ✓ up, ~ slow, ✕ down, ? not known");
}
