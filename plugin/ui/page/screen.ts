import RFB from "@novnc/novnc";
import type { Viewer } from "./viewer.ts";

export function viewerIn(box: HTMLElement): Viewer {
  let screen: RFB | undefined;
  return {
    attach(socket) {
      const isFirst = screen === undefined;
      screen = Object.assign(new RFB(box, socket), { scaleViewport: true, background: "transparent" });
      // A VNC reconnect replaces the canvas, so restore the keyboard focus, unless the user has moved it elsewhere.
      const focus = () => (isFirst || document.activeElement === document.body) && screen?.focus();
      screen.addEventListener("connect", focus);
    },
    ctrlAltDel: () => screen?.sendCtrlAltDel(),
  };
}
