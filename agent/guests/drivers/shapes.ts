import { CONTAINER } from "./container/index.ts";
import type { GuestShape } from "./driver.ts";
import { DOMAIN } from "./libvirt/index.ts";
import { MACHINE } from "./machine/index.ts";
import { SERVICE } from "./service/index.ts";

/** How each guest driver recognizes its Guests and extracts their settings. Ordered like `openDrivers`. */
export const SHAPES: readonly GuestShape[] = [DOMAIN, MACHINE, CONTAINER, SERVICE];
