/**
 * `kubectl quorate create`: creates a guest from an image, with its HA and replication objects. All objects are
 * validated before any is created. The web UI's forms use the same checks and objects.
 */
export { type CreateContext, check, checkBridge, checkCopies } from "./checks.ts";
export { addCreating } from "./command.ts";
export { createAll, readCreateContext, validate } from "./create.ts";
export { type ImageUse, useOf } from "./image-use.ts";
export { passwordOf, sshKeysOf, userDataOf } from "./input-files.ts";
export {
  cloudInitSecretName,
  GUEST_LABEL,
  manifestsOf,
  type NewObject,
  newObject,
  objectsOf,
  type Request,
  trunkOf,
} from "./objects.ts";
export { failoverLoss, INTERVAL_SECONDS } from "./timing.ts";
