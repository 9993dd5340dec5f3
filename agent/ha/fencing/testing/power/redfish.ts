import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { createAuthority } from "../../../../../lib/kube/testing/control-plane/index.ts";
import type { Power } from "./power.ts";

export interface RedfishOptions {
  readonly power: Power;
  readonly username: string;
  readonly password: string;
  /** Takes every request and answers none. */
  readonly hangs?: boolean;
}

const SYSTEM = "/redfish/v1/Systems/1";

/** A management controller that speaks as much Redfish as it takes to switch one host. */
export class RedfishDevice implements AsyncDisposable {
  readonly #server: Server;

  private constructor(server: Server) {
    this.#server = server;
  }

  /** Listens on a free loopback port, with a self-signed certificate. */
  static async start(options: RedfishOptions): Promise<RedfishDevice> {
    const { certificate: cert, key } = await createAuthority("redfish");
    const server = createServer({ cert, key }, (request, response) => void answer(request, response, options));
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new RedfishDevice(server);
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

async function answer(request: IncomingMessage, response: ServerResponse, options: RedfishOptions): Promise<void> {
  const { power, username, password, hangs = false } = options;
  if (hangs) return;
  const say = (status: number, body: object) => {
    response.writeHead(status, { "content-type": "application/json" });
    response.end(JSON.stringify(body));
  };
  let body = "";
  for await (const part of request) body += String(part);
  if (request.headers.authorization !== `Basic ${btoa(`${username}:${password}`)}`) return say(401, { error: {} });
  switch (`${request.method} ${request.url}`) {
    case "GET /redfish/v1":
      return say(200, { Systems: { "@odata.id": "/redfish/v1/Systems" } });
    case "GET /redfish/v1/Systems":
      return say(200, { Members: [{ "@odata.id": SYSTEM }] });
    case `GET ${SYSTEM}`: {
      const reset = { target: `${SYSTEM}/Actions/ComputerSystem.Reset` };
      return say(200, { PowerState: power.isOn() ? "On" : "Off", Actions: { "#ComputerSystem.Reset": reset } });
    }
    case `POST ${SYSTEM}/Actions/ComputerSystem.Reset`:
      await power.set((JSON.parse(body) as { ResetType: string }).ResetType === "On");
      return say(204, {});
    default:
      return say(404, { error: {} });
  }
}
