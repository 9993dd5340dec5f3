/** `kubectl quorate create guest`: from an image to a machine that runs. */
export { addCreating } from "./command.ts";
export { cloudInitSecretName, GUEST_LABEL } from "./objects.ts";
