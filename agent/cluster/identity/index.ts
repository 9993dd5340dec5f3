/**
 * This node's certificate for mutual TLS with the other agents of its cluster. The private key never leaves the host:
 * the agent submits a CertificateSigningRequest, which the controllers sign.
 */
export { Identity } from "./identity.ts";
export { podSecretReader } from "./secret-reader.ts";
export { certificateExpiry, SignInWatch } from "./sign-in.ts";
