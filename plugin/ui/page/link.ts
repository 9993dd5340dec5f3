/** The page's WebSocket to the plugin, and the latest state received on it. */
import { useEffect, useReducer } from "preact/hooks";
import type { ActionRequest, FromPage, Heartbeat, ToPage } from "../model.ts";

export type Outcome = Pick<ToPage & { type: "done" }, "failed" | "text">;

const RECONNECT_MS = 1_000;
/**
 * The page counts as disconnected after this long without the plugin's heartbeat, which comes every second. An open
 * socket proves nothing: the plugin may be suspended by Ctrl-Z.
 */
const SILENT_MS = 10_000;

export const linkState: {
  heartbeat?: Heartbeat;
  shown?: ToPage & { type: "view" };
  isCutOff: boolean;
} = { isCutOff: false };

const listeners = { news: new Set<() => void>(), second: new Set<() => void>() };
const pending = new Map<number, (outcome: Outcome) => void>();
let socket: WebSocket | undefined;
let silence: ReturnType<typeof setTimeout> | undefined;
let clockOffsetMs = 0;
let lastId = 0;

/** The parts of the address after `#/`: section, name and tab. */
export function route(): string[] {
  return location.hash.replace(/^#\/?/, "").split("/");
}

/** The path that the page subscribes to, such as `guests/web1`. It omits the tab, as all tabs use the same data. */
export function viewPath(): string {
  return route().slice(0, 2).join("/");
}

export function openSocket(path: string): WebSocket {
  const opened = new WebSocket(`ws://${location.host}${location.pathname}${path}`);
  opened.binaryType = "arraybuffer";
  return opened;
}

/** The current time by the plugin's clock, which may be on another computer. */
export function nowMs(): number {
  return Date.now() + clockOffsetMs;
}

/** Re-renders the component when the received state changes ("news"), or every second. */
export function useRedraw(when: keyof typeof listeners): void {
  const [, redraw] = useReducer<number, void>((count) => count + 1, 0);
  useEffect(() => {
    listeners[when].add(redraw);
    if (when === "news") redraw();
    return () => void listeners[when].delete(redraw);
  }, [when]);
}

export function act(request: ActionRequest): Promise<Outcome> {
  const id = ++lastId;
  if (!send({ type: "act", id, request }))
    return Promise.resolve({ failed: true, text: "Nothing was done: the plugin is not connected." });
  return new Promise((resolve) => pending.set(id, resolve));
}

export function connect(): void {
  addEventListener("hashchange", () => {
    send({ type: "show", path: viewPath() });
    notify("news");
  });
  setInterval(() => notify("second"), 1_000);
  open();
}

function open(): void {
  socket = openSocket("views");
  socket.onopen = () => send({ type: "show", path: viewPath() });
  socket.onmessage = ({ data }) => take(JSON.parse(data) as ToPage);
  socket.onclose = () => {
    const text = "The connection ended before the answer came. Check whether the action was carried out.";
    for (const resolve of pending.values()) resolve({ failed: true, text });
    pending.clear();
    cutOff();
    setTimeout(open, RECONNECT_MS);
  };
}

function take(message: ToPage): void {
  const before = [linkState.isCutOff, linkState.heartbeat?.namespace, linkState.heartbeat?.lost].join();
  clearTimeout(silence);
  silence = setTimeout(cutOff, SILENT_MS);
  linkState.isCutOff = false;
  if (message.type === "view") linkState.shown = message;
  if (message.type === "heartbeat") {
    linkState.heartbeat = message;
    clockOffsetMs = message.nowMs - Date.now();
  }
  if (message.type === "done") {
    pending.get(message.id)?.(message);
    pending.delete(message.id);
  }
  if (message.type === "view" || before !== [false, linkState.heartbeat?.namespace, linkState.heartbeat?.lost].join())
    notify("news");
}

function cutOff(): void {
  linkState.isCutOff = true;
  notify("news");
}

function send(message: FromPage): boolean {
  if (socket?.readyState !== WebSocket.OPEN) return false;
  socket.send(JSON.stringify(message));
  return true;
}

function notify(what: keyof typeof listeners): void {
  for (const listener of listeners[what]) listener();
}
