/** Decides when a mirrored guest is sent: by its Mirror's settings, and before a planned promotion. Pure. */
import {
  delayedRetention,
  type Guest,
  type GuestMirror,
  type GuestMirrorStatus,
  type Mirror,
  type MirrorSettings,
  pastMs,
} from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { dueAfter } from "../../lib/schedule/index.ts";
import { mirrorOf, type Site } from "./site.ts";
import { type RoleState, roleOf } from "./step.ts";

/** The prefix of `settings.runNow` that triggers a mirror run before a planned promotion stops the guest. */
const BEFORE_HANDOVER = "promotion-";

/** Whether a Mirror at this site once selected the guest, and none does now. False if only the peer has a Mirror. */
export function isUnselected(site: Site, record: GuestMirror, guest: Guest | undefined): boolean {
  return record.status?.selected === true && guest !== undefined && mirrorOf(site, record, guest) === undefined;
}

export function scheduleOf(site: Site, record: GuestMirror, guest: Guest | undefined, standing: RoleState) {
  const was = record.status ?? {};
  const mirror = mirrorOf(site, record, guest);
  const isLeft = isUnselected(site, record, guest);
  const peer = isLeft ? undefined : was.peer;
  const found = mirror ? settingsOf(mirror) : (peer?.settings ?? was.settings);
  const mirrorName = mirror?.metadata.name ?? peer?.mirrorName ?? was.mirrorName;
  if (found === undefined) return { mirrorName };
  const { runNow: asked, ...rest } = found;
  const runNow = runNowOf(asked, was, standing);
  const present = { retention: was.settings?.retention, changeTime: was.retentionChangeTime };
  const delayed = mirror && delayedRetention(mirror, present, found.retention, site.wallMs);
  const kept = delayed?.retention && { retention: delayed.retention };
  const settings = { ...rest, ...kept, ...(runNow !== undefined && { runNow }), ...(isLeft && { suspend: true }) };
  return {
    mirrorName,
    settings,
    retentionChangeTime: delayed?.changeTime,
    selected: mirror !== undefined || was.selected,
    nextSyncTime: nextSyncTime(settings, was, standing, site.wallMs),
  };
}

function settingsOf({ spec }: Mirror): MirrorSettings {
  const { peerName: _peer, guestNames: _names, guestSelector: _selector, priority: _priority, ...settings } = spec;
  return settings as MirrorSettings;
}

/** The peer's planned promotion takes precedence over the user's request. */
function runNowOf(asked: string | undefined, status: GuestMirrorStatus, standing: RoleState): string | undefined {
  const { epoch, request } = status.peer ?? {};
  if (request !== undefined && roleOf(standing.phase) === "Primary" && epoch === standing.epoch)
    return runFor(request, status, standing);
  return asked?.startsWith(BEFORE_HANDOVER) ? undefined : asked;
}

function nextSyncTime(settings: MirrorSettings, { sent }: GuestMirrorStatus, standing: RoleState, wallMs: number) {
  if (standing.phase !== "Active" || sent?.epoch !== standing.epoch) return undefined;
  if (settings.suspend || settings.intervalSeconds !== undefined) return undefined;
  const due = dueAfter(settings, pastMs(wallMs, sent.dataTime));
  return "dueMs" in due && due.dueMs < Infinity ? rfc3339(due.dueMs) : undefined;
}

/** Whether a mirror run has succeeded since the peer requested a planned promotion. */
export function isCaughtUp({ status: { sent, epoch, peer, transfer } = {} }: GuestMirror): boolean {
  const hasRun =
    sent !== undefined &&
    sent.epoch === epoch &&
    peer?.request !== undefined &&
    sent.runNow?.startsWith(runBefore(peer.request)) === true;
  return hasRun && transfer?.state !== "Failed";
}

function runBefore(request: string): string {
  return `${BEFORE_HANDOVER}${request}`.slice(0, 58);
}

/**
 * The `settings.runNow` value that triggers a mirror run for the peer's planned promotion. The value changes once,
 * after the first failed attempt to switch roles, to trigger an immediate retry.
 */
function runFor(request: string, { phase: before, settings }: GuestMirrorStatus, { phase }: RoleState): string {
  const again = `${runBefore(request)}-again`;
  const isAbandoned = phase === "Active" && (before === "Stopping" || before === "Sending");
  return isAbandoned || settings?.runNow === again ? again : runBefore(request);
}
