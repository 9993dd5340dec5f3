import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import { sanitize } from "../shared/sanitize.ts";
import { openScreen } from "./guest.ts";
import type { SessionContext } from "./session.ts";

/** Serves a guest's VNC screen on a loopback port. Each viewer gets its own tunnel to the guest's current node. */
export async function serveScreen(place: SessionContext, name: string, port: number): Promise<void> {
  const notify = (line: string) => process.stderr.write(`[${sanitize(line)}]\n`);
  // Open a trial VNC connection, to fail at once if the user lacks permission or the guest has no screen.
  (await openScreen(place, name, notify)).tunnel.destroy();
  const show = async (viewer: Socket) => {
    const left = new AbortController();
    viewer.on("error", () => {}).once("close", () => left.abort());
    const signal = AbortSignal.any([place.signal, left.signal]);
    try {
      const { tunnel, node } = await openScreen({ ...place, signal }, name, notify);
      notify(`a viewer is connected to ${name} on ${node}`);
      await pipeline(viewer, tunnel, viewer).catch(() => {});
    } catch (error) {
      if (!signal.aborted) notify(classify(error).message);
      viewer.destroy();
    }
  };
  const server = createServer({ noDelay: true }, (viewer) => void show(viewer));
  await once(server.listen({ port, host: "127.0.0.1", signal: place.signal }), "listening").catch((cause: Error) => {
    throw new QuorateError("PortNotOpened", `${cause.message}; choose another with --port, or leave that out`);
  });
  const url = `vnc://127.0.0.1:${(server.address() as AddressInfo).port}`;
  process.stdout.write(`The screen of ${name} is at ${url} until you press Ctrl-C.\n`);
  await once(server, "close");
}
