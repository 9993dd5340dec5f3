/**
 * The serial console (xterm.js) and the screen (noVNC) of a machine. Both reconnect after a restart, a move or a
 * failover.
 */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Badge, ConsoleOpening } from "../model.ts";
import { openSocket } from "./link.ts";
import { el, note } from "./parts.ts";
import type { Viewer } from "./viewer.ts";

const RECONNECT_MS = 1_000;
const REFUSED_MS = 3_000;

type Follow = (node: string | undefined) => unknown;

interface ConsoleProps {
  readonly guest: string;
  readonly node: string | undefined;
  readonly type: "Serial" | "VNC";
}

export function Console({ guest, node, type }: ConsoleProps): VNode {
  const [status, setStatus] = useState<Badge>({ text: "Connecting…", tone: "idle" });
  const [box, toolbar, viewer] = [
    useRef<HTMLElement>(null),
    useRef<HTMLElement>(null),
    useRef<Viewer | undefined>(undefined),
  ];
  const follow = useRef<Follow | undefined>(undefined);
  // Reconnect when the guest's node changes, because the old host may never close the connection.
  useEffect(() => void follow.current?.(node), [node]);
  useEffect(() => {
    const left = new AbortController();
    const start = async () => {
      const { viewerIn } = await (type === "VNC" ? import("./screen.ts") : import("./terminal.ts"));
      if (left.signal.aborted || box.current === null) return;
      viewer.current = viewerIn(box.current);
      follow.current = stayConnected(`${type}/${guest}`, viewer.current, setStatus, left.signal);
    };
    start().catch((error: unknown) => setStatus({ text: String(error), tone: "bad" }));
    return () => {
      left.abort();
      viewer.current?.dispose?.();
    };
  }, [guest, type]);
  // The console captures Tab, so Ctrl-] moves the keyboard focus out of it.
  const onKeyDownCapture = (event: KeyboardEvent) => {
    if (!event.ctrlKey || (event.key !== "]" && event.code !== "BracketRight")) return;
    event.stopPropagation();
    event.preventDefault();
    toolbar.current?.focus();
  };
  return el(
    "section.card.console",
    el(
      "header",
      { ref: toolbar, tabIndex: -1 },
      el(`span.status.${status.tone}`, { role: "status" }, status.text),
      note(`${type === "Serial" ? "Press Enter for a prompt. " : ""}Ctrl-] releases the keyboard.`),
      type === "VNC" && el("button", { onClick: () => viewer.current?.ctrlAltDel?.() }, "Ctrl-Alt-Del"),
      el("button", { onClick: () => box.current?.requestFullscreen() }, "Full screen"),
    ),
    el("div.viewport", { ref: box, onKeyDownCapture }),
  );
}

/** Keeps a console connected. @returns a function that forces a reconnect if the guest is on another node */
function stayConnected(path: string, viewer: Viewer, onStatus: (status: Badge) => void, signal: AbortSignal): Follow {
  let connected: { readonly socket: WebSocket; readonly node: string } | undefined;
  let wasConnected = false;
  const connect = () => {
    if (signal.aborted) return;
    const socket = openSocket(path);
    const close = () => socket.close();
    let refusal: Extract<ConsoleOpening, { error: string }> | undefined;
    const opened = ({ data }: MessageEvent<string>) => {
      const opening = JSON.parse(data) as ConsoleOpening;
      if ("error" in opening) refusal = opening;
      else {
        const { node, replayed } = opening;
        [connected, wasConnected] = [{ socket, node }, true];
        onStatus({ text: `Connected on ${node}`, tone: "good" });
        viewer.attach(
          socket,
          node,
          Uint8Array.from(atob(replayed), (byte) => byte.charCodeAt(0)),
        );
      }
    };
    signal.addEventListener("abort", close);
    socket.addEventListener("message", opened, { once: true });
    socket.addEventListener("close", () => {
      signal.removeEventListener("abort", close);
      connected = undefined;
      // Stop reconnecting if the server refuses the console with `retry: false`. If the console worked earlier, the
      // guest may only be restarting, so stop only if the refusal is also marked as final.
      if (refusal?.retry === false && (refusal.isFinal || !wasConnected))
        return onStatus({ text: refusal.error, tone: "bad" });
      onStatus({
        text: refusal === undefined ? "Disconnected; reconnecting…" : `Waiting: ${refusal.error}`,
        tone: "warn",
      });
      setTimeout(connect, refusal === undefined ? RECONNECT_MS : REFUSED_MS);
    });
  };
  connect();
  return (node) => connected?.node !== node && connected?.socket.close();
}
