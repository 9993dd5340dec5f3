/** Pins the digest of each GuestImage, and sums up what the nodes say of it. */
export { imagesController } from "./controller.ts";
