import RFB from "@novnc/novnc";
import type { Viewer } from "./viewer.ts";

export function viewerIn(box: HTMLElement): Viewer {
  let screen: RFB | undefined;
  return {
    attach(socket) {
      const isFirst = screen === undefined;
      screen = Object.assign(new RFB(box, socket), { scaleViewport: true, background: "transparent" });
      if (isFirst) screen.addEventListener("connect", () => screen?.focus());
    },
    ctrlAltDel: () => screen?.sendCtrlAltDel(),
  };
}
