/** Runs each cluster's certificate authority. An agent gets a certificate only for its own node. */
export {
  AUTHORITY_DAYS,
  type Authority,
  backdated,
  beginsTooLate,
  CLIENT_AUTH,
  CURVE,
  certify,
  isPostdated,
  LONG_AGO,
  newAuthority,
  SERVER_AUTH,
} from "./authority.ts";
export { authorityController, certificateController } from "./controller.ts";
