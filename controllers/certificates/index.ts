/** Runs each cluster's certificate authority. An agent gets a certificate only for its own node. */
export {
  AUTHORITY_DAYS,
  type Authority,
  CLIENT_AUTH,
  CURVE,
  certify,
  newAuthority,
  SERVER_AUTH,
} from "./authority.ts";
export { authorityController, certificateController } from "./controller.ts";
