import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { ConsoleInput, INPUT_BLOCKED } from "../../shared/console-input.ts";
import type { Viewer } from "./viewer.ts";

/** Output beyond this backlog is dropped, because xterm.js throws when its write buffer overflows. */
const MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024;
const RESET = "\x1bc";

export function viewerIn(box: HTMLElement): Viewer {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(box).getPropertyValue("--mono"),
    fontSize: 14,
    lineHeight: 1.15,
    scrollback: 5_000,
    theme: { background: "#0b0e14" },
    // Links printed by the guest are untrusted, so clicking them does nothing.
    linkHandler: { activate: () => {} },
  });
  const fit = new FitAddon();
  const resizes = new ResizeObserver(() => fit.fit());
  const encoder = new TextEncoder();
  let current: WebSocket | undefined;
  let unwritten = 0;
  let lastNode: string | undefined;
  /**
   * How many writes of past console output are in progress. Input is dropped meanwhile: the terminal answers escape
   * sequences in that output, and the guest would receive the answers as keystrokes.
   */
  let replays = 0;
  terminal.loadAddon(fit);
  terminal.open(box);
  resizes.observe(box);
  const input = new ConsoleInput(() => performance.now());
  const showIfBlocked = () => input.isBlocked && terminal.write(`\r\n\x1b[7m[${INPUT_BLOCKED}]\x1b[27m\r\n`);
  terminal.onData((keys) => {
    const isConnected = replays === 0 && current?.readyState === WebSocket.OPEN;
    if (input.admits(keys, isConnected)) current?.send(encoder.encode(keys));
    else if (isConnected && keys.includes("\r")) showIfBlocked();
  });
  terminal.focus();
  return {
    attach(socket, node, replayed) {
      current = socket;
      // On a reconnect, the same node resends console output that is already shown, so clear the terminal first.
      if (node === lastNode && replayed.length > 0) terminal.write(RESET);
      if (node !== lastNode && lastNode !== undefined) terminal.write(`\r\n\x1b[2m── ${node} ──\x1b[22m\r\n`);
      lastNode = node;
      replays++;
      terminal.write(replayed, () => {
        replays--;
        showIfBlocked();
      });
      socket.addEventListener("close", () => input.disconnected());
      socket.onmessage = ({ data }: MessageEvent<unknown>) => {
        input.received();
        if (!(data instanceof ArrayBuffer) || unwritten > MAX_UNWRITTEN_BYTES) return;
        unwritten += data.byteLength;
        terminal.write(new Uint8Array(data), () => {
          unwritten -= data.byteLength;
        });
      };
    },
    dispose() {
      resizes.disconnect();
      terminal.dispose();
    },
  };
}
