/** Displays a console session: a terminal or a VNC screen. */
export interface Viewer {
  /** Must be called synchronously on the opening message, so that no following byte is lost. */
  attach(socket: WebSocket, node: string, replayed: Uint8Array): void;
  ctrlAltDel?(): void;
  dispose?(): void;
}
