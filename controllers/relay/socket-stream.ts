/** Lets the `ws` library be imported lazily, because most commands of the kubectl plugin open no WebSocket. */
export { createWebSocketStream } from "ws";
