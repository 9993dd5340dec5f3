import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import type { Viewer } from "./viewer.ts";

/** Beyond this, output is dropped: xterm.js throws when too much waits. */
const MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024;

export function viewerIn(box: HTMLElement): Viewer {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(box).getPropertyValue("--mono"),
    fontSize: 14,
    lineHeight: 1.15,
    scrollback: 5_000,
    theme: { background: "#0b0e14" },
    // A guest may print links, but not lead the user anywhere.
    linkHandler: { activate: () => {} },
  });
  const fit = new FitAddon();
  const resizes = new ResizeObserver(() => fit.fit());
  const encoder = new TextEncoder();
  let current: WebSocket | undefined;
  let unwritten = 0;
  terminal.loadAddon(fit);
  terminal.open(box);
  resizes.observe(box);
  terminal.onData((keys) => current?.readyState === WebSocket.OPEN && current.send(encoder.encode(keys)));
  terminal.focus();
  return {
    attach(socket) {
      current = socket;
      socket.onmessage = ({ data }: MessageEvent<unknown>) => {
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
