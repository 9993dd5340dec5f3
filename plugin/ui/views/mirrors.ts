/** Builds the web UI's data on peer sites, and on the guests that are mirrored to and from them. */
import { type GuestMirrorReport, scheduleText } from "../../reports/mirrors.ts";
import type { Badge, Overview, Peer, ProtectionRow, Standby } from "../model.ts";
import { counted, joined, type Scene } from "./scene.ts";

function stateOf({ ready, fresh, phase, reason, dataTime }: GuestMirrorReport): Badge {
  if (phase === "Demoting") return { text: "Stepping down", tone: "bad" };
  if (phase !== undefined && phase !== "Active" && phase !== "Following")
    return { text: "Changing sites", tone: "busy" };
  if (fresh === false || dataTime === undefined) return { text: "Behind", tone: "warn" };
  return ready ? { text: "On schedule", tone: "good" } : { text: reason ?? "Unknown", tone: "warn" };
}

export function mirrorsOf({ status }: Scene, guest: string): ProtectionRow[] {
  return status.mirrors
    .filter(({ name }) => name === guest)
    .map((mirror) => ({
      name: mirror.mirrorName ?? "",
      place: `${mirror.role === "Standby" ? "from" : "to"} ${mirror.peerName}`,
      time: mirror.dataTime,
      state: stateOf(mirror),
      note: mirror.message ?? joined([scheduleText(mirror), `epoch ${mirror.epoch ?? 0}`]),
    }));
}

export function standbysOf({ status }: Scene): Standby[] {
  return status.mirrors
    .filter(({ role }) => role !== "Primary")
    .map((mirror) => ({ name: mirror.name, peer: mirror.peerName, time: mirror.dataTime, state: stateOf(mirror) }));
}

export function peersOf({ status }: Scene): Peer[] {
  return status.peers.map(({ name, connected, lastContactTime }) => {
    const its = status.mirrors.filter(({ peerName }) => peerName === name);
    const sent = its.filter(({ role }) => role === "Primary").length;
    return {
      name,
      state: connected ? { text: "Connected", tone: "good" } : { text: "Not reached", tone: "warn" },
      heardTime: lastContactTime,
      guests: joined([sent > 0 && `${sent} to it`, its.length > sent && `${its.length - sent} from it`]) || "none",
      dataTime: its.flatMap(({ dataTime }) => dataTime ?? []).sort()[0],
    };
  });
}

/** The overview's tile for mirrors; empty if the cluster has no peer. */
export function mirrorTiles({ status: { peers, mirrors } }: Scene): Overview["tiles"] {
  const title = "Mirrors";
  if (peers.length === 0) return [];
  if (mirrors.length === 0) return [{ title, text: "None", tone: "idle", detail: "No guest is mirrored" }];
  const states = mirrors.map(stateOf);
  const detail = `${counted(mirrors.length, "guest")} at two sites`;
  const worst = (["bad", "warn", "busy"] as const).find((tone) => states.some((state) => state.tone === tone));
  if (worst === undefined) return [{ title, text: "On schedule", tone: "good", detail }];
  const worstStates = states.filter(({ tone }) => tone === worst);
  const label =
    worst === "busy" ? "moving" : worstStates.every(({ text }) => text === "Behind") ? "behind" : "in trouble";
  return [{ title, text: `${worstStates.length} ${label}`, tone: worst, detail }];
}
