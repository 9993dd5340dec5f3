/** Displays a console session: a terminal or a VNC screen. */
export interface Viewer {
  /**
   * Connects the display to a guest's console. Call it synchronously on the socket's first message, or output is lost.
   */
  attach(socket: WebSocket, node: string, replayed: Uint8Array): void;
  ctrlAltDel?(): void;
  dispose?(): void;
}
