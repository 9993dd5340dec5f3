/** The serial console (xterm.js) and the screen (noVNC) of a machine. Both reconnect after a restart, a move or a failover. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Badge, ConsoleOpening } from "../model.ts";
import { openSocket } from "./link.ts";
import { el, note } from "./parts.ts";
import type { Viewer } from "./viewer.ts";

const RECONNECT_MS = 3_000;

export function Console({ guest, type }: { guest: string; type: "Serial" | "VNC" }): VNode {
  const [status, setStatus] = useState<Badge>({ text: "Connecting…", tone: "idle" });
  const [box, toolbar, viewer] = [
    useRef<HTMLElement>(null),
    useRef<HTMLElement>(null),
    useRef<Viewer | undefined>(undefined),
  ];
  useEffect(() => {
    const left = new AbortController();
    const start = async () => {
      const { viewerIn } = await (type === "VNC" ? import("./screen.ts") : import("./terminal.ts"));
      if (left.signal.aborted || box.current === null) return;
      viewer.current = viewerIn(box.current);
      stayConnected(`${type}/${guest}`, viewer.current, setStatus, left.signal);
    };
    start().catch((error: unknown) => setStatus({ text: String(error), tone: "bad" }));
    return () => {
      left.abort();
      viewer.current?.dispose?.();
    };
  }, [guest, type]);
  // The guest gets Tab too, so the keyboard needs another way out.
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

function stayConnected(path: string, viewer: Viewer, tell: (status: Badge) => void, signal: AbortSignal): void {
  if (signal.aborted) return;
  const socket = openSocket(path);
  const close = () => socket.close();
  let refusal: Extract<ConsoleOpening, { error: string }> | undefined;
  const opened = ({ data }: MessageEvent<string>) => {
    const opening = JSON.parse(data) as ConsoleOpening;
    if ("error" in opening) refusal = opening;
    else {
      tell({ text: `Connected on ${opening.node}`, tone: "good" });
      viewer.attach(socket);
    }
  };
  signal.addEventListener("abort", close);
  socket.addEventListener("message", opened, { once: true });
  socket.addEventListener("close", () => {
    signal.removeEventListener("abort", close);
    if (refusal?.retry === false) return tell({ text: refusal.error, tone: "bad" });
    tell({ text: refusal === undefined ? "Disconnected; reconnecting…" : `Waiting: ${refusal.error}`, tone: "warn" });
    setTimeout(() => stayConnected(path, viewer, tell, signal), RECONNECT_MS);
  });
}
