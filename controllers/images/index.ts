/** Pins the digest of each GuestImage, and summarizes its state on the nodes. */
export { imagesController } from "./controller.ts";
