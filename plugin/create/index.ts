/** `kubectl quorate create guest`: from an image to a machine that runs. */
export { addCreating } from "./command.ts";
export { GUEST_LABEL } from "./objects.ts";
