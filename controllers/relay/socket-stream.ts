/** Loaded on demand, because most commands of the plugin open no WebSocket. */
export { createWebSocketStream } from "ws";
