/** A guest of an unplanned Promotion, until this site has become its primary. Pure. */
import type { PromotedGuest } from "../../crds/index.ts";
import { tooOld } from "./preflight.ts";
import { type Case, failed, now, PATIENCE_MS, type Progress } from "./progress.ts";
import { contactRequest, isFresh, type PromotionRequest } from "./record.ts";
import { heldOf, isConnected, peerOf } from "./site.ts";
import { definitionOrWhy } from "./take-over.ts";

/** How long it waits for a statement of a peer that is up. Another of that site's hosts may give one. */
const ANSWER_MS = 20_000;

export function promoteUnplanned(asked: Case): Progress {
  const { site, promotion, record, entry } = asked;
  const { metadata, spec, status } = promotion;
  const { role, epoch = 0, peer } = record.status ?? {};
  const waitedMs = site.wallMs - Date.parse(status?.startTime ?? "");
  if (waitedMs > PATIENCE_MS)
    return {
      entry: failed(
        entry,
        "Aborted",
        `the confirmation is ten minutes old; create a new Promotion. It waited for this: ${entry.message}`,
      ),
    };
  if (role === "Standby" && epoch > (entry.fromEpoch ?? 0))
    return { entry: failed(entry, "PeerIsUp", "the peer was promoted meanwhile; promote as planned") };
  const isPeerUp = entry.reason === PEER_ANSWERS;
  const promotionRequest = { unplanned: metadata.uid ?? "", isPeerUp };
  const hasAnswered = isFresh(site, record, promotionRequest);
  if (hasAnswered && role === "Standby" && peer?.role !== "Standby" && peer?.running === true) {
    const remedy = peer.role
      ? "promote as planned, which loses nothing"
      : "its mirror has ended there, so stop it first";
    return { entry: failed(entry, "PeerIsUp", `the peer answers, and runs the guest; ${remedy}`) };
  }
  // It is on record before the epoch is raised, which makes the answer an old one.
  if (hasAnswered && peer?.role !== undefined && !isPeerUp)
    return {
      entry: now(entry, "Waiting", PEER_ANSWERS, "the peer answers, so the guest starts only when it has given way"),
      promotionRequest,
    };
  const doubt = hasAnswered || isPeerUp ? undefined : unconfirmed(asked, promotionRequest, waitedMs);
  if (doubt !== undefined) return { entry: doubt, promotionRequest };
  if (role === "Primary") return { entry, promotionRequest: { ...promotionRequest, isSeized: true } };
  const { name = "", dataTime } = heldOf(record) ?? {};
  // Once the record has heard the wish, it names the node with the newest copy that is online.
  const isOutdone = record.status?.nodes?.some((node) => (node.dataTime ?? "") > (dataTime ?? ""));
  if (isOutdone && record.status?.contactRequest !== contactRequest(site, epoch, promotionRequest))
    return { entry, promotionRequest };
  const definition = definitionOrWhy(site, record);
  if ("reason" in definition) return { entry: failed(entry, definition.reason, definition.message) };
  if (dataTime === undefined || !site.alive.includes(name))
    return {
      entry: isPeerUp ? entry : now(entry, "Waiting", "NoCopy", "no node with a copy of it is online"),
      promotionRequest,
    };
  // The age that the person saw.
  const askedMs = Date.parse(metadata.creationTimestamp ?? "");
  const old = tooOld(dataTime, spec.acceptDataAgeSeconds ?? 0, askedMs, site.wallMs);
  if (old !== undefined) return { entry: failed(entry, old.reason, old.message) };
  return { entry, promotionRequest: { ...promotionRequest, isSeized: true, volumes: definition.volumes } };
}

/**
 * Without a statement, the peer counts as off only if it has not answered at all, and no connection with it is left.
 */
function unconfirmed(
  { site, record, entry }: Case,
  promotionRequest: PromotionRequest,
  waitedMs: number,
): PromotedGuest | undefined {
  const { epoch = 0, peerAlive } = record.status ?? {};
  const isAlive = entry.reason === "PeerAlive" || peerAlive === contactRequest(site, epoch, promotionRequest);
  const alive = `agents of the peer answer, so its hosts are on, and the guest may run there. ClusterPeer "${record.spec.peerName}" shows why they report nothing`;
  if (isAlive)
    return waitedMs < ANSWER_MS
      ? now(entry, "Waiting", "PeerAlive", alive)
      : failed(entry, "PeerIsUp", `${alive}. Repair that site's API server, or switch its hosts off and promote again`);
  return isConnected(site, peerOf(site, record))
    ? now(entry, "Waiting", "AsksPeer", "the peer is asked whether it is still up")
    : undefined;
}

/** Reason of a guest of an unplanned Promotion. It stays while that waits. */
const PEER_ANSWERS = "PeerAnswers";
