/** The parts of mirrors that tests and benchmarks run without an API server. */
import { newAuthority, sign } from "../../../controllers/certificates/authority.ts";
import { certificateRequest } from "../../identity/request.ts";
import type { TlsIdentity } from "../../replication/index.ts";

export { Links } from "../link/index.ts";
export type { MirrorParts } from "../parts.ts";
export { Receiver } from "../receiver.ts";
export { targetAt } from "../target.ts";

/** The identity of an agent of a new cluster, as the controllers issue it. All such clusters have one name. */
export async function siteIdentity(node: string): Promise<TlsIdentity> {
  const authority = await newAuthority("quorate lab", Date.now());
  const { pem, keyPem: key } = await certificateRequest(node, "lab", []);
  return { ca: authority.cert, key, cert: await sign(authority, pem, { node, namespace: "lab" }, [], Date.now()) };
}
