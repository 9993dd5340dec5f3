/**
 * `kubectl quorate create`: creates a guest from an image, with its HA and replication objects. All objects are
 * validated before any is created. The web UI's forms use the same checks and objects.
 */
export { check, checkBridge, checkCopies, type Surroundings } from "./checks.ts";
export { addCreating } from "./command.ts";
export { createAll, surroundingsOf, validate } from "./create.ts";
export { passwordOf, sshKeysOf, userDataOf } from "./input-files.ts";
export {
  cloudInitSecretName,
  GUEST_LABEL,
  manifestsOf,
  type NewObject,
  newObject,
  objectsOf,
  type Request,
} from "./objects.ts";
