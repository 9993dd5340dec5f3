/** Displays a console session: a terminal or a VNC screen. */
export interface Viewer {
  /**
   * Connects the terminal or VNC screen to a console's WebSocket. Call it synchronously in the handler of the first
   * message, or the next messages arrive without a listener and are lost.
   */
  attach(socket: WebSocket, node: string, replayed: Uint8Array): void;
  ctrlAltDel?(): void;
  dispose?(): void;
}
