/** Prevents removing or relocating a storage that holds guest volumes. */
export { storagesController } from "./controller.ts";
