/**
 * Images of machines on this host: downloaded, uploaded or put into the image folder, verified, and converted to raw.
 */
export { Images } from "./images.ts";
