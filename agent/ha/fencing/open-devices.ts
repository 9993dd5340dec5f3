import { type ClusterNode, FENCE_DEVICES_SECRET, type FenceDevice } from "../../../crds/index.ts";
import { type KubeApi, SECRETS } from "../../../lib/kube/index.ts";
import type { Host } from "../../host/index.ts";
import { FenceAgent, knownParameters } from "./fence-agent.ts";
import { deviceParameters } from "./parameters.ts";

/** Makes fence devices usable: reads their passwords, and makes sure that their fence agents know all parameters. */
export class DeviceOpener {
  readonly #host: Pick<Host, "run">;
  readonly #secrets: Pick<KubeApi, "get">;
  /** Supported parameters by fence agent. Cached, because each query starts Python. */
  readonly #known = new Map<string, ReadonlySet<string>>();

  constructor({ host, secrets }: { readonly host: Pick<Host, "run">; readonly secrets: Pick<KubeApi, "get"> }) {
    this.#host = host;
    this.#secrets = secrets;
  }

  /** Prepares the fence agents for a node's devices. @throws QuorateError InvalidDevice, DeviceFailed; ApiError */
  async open({ metadata }: ClusterNode, devices: readonly FenceDevice[]): Promise<FenceAgent[]> {
    const { name, namespace = "" } = metadata;
    const secret = await this.#secrets.get(SECRETS, { namespace, name: FENCE_DEVICES_SECRET });
    return Promise.all(
      devices.map(async (device) => {
        const agent = new FenceAgent(this.#host, device, deviceParameters(name, device, secret));
        agent.requireKnown(await this.#knownOf(device.agent));
        return agent;
      }),
    );
  }

  async #knownOf(agent: string): Promise<ReadonlySet<string>> {
    const known = this.#known.get(agent) ?? (await knownParameters(this.#host, agent));
    this.#known.set(agent, known);
    return known;
  }
}
