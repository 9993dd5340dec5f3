import { CONTAINER } from "./container/index.ts";
import type { GuestShape } from "./driver.ts";
import { DOMAIN } from "./libvirt/index.ts";
import { MACHINE } from "./machine/index.ts";
import { SERVICE } from "./service/index.ts";

/** For each driver, how it recognizes its Guests and extracts their settings. In the order of registry.ts. */
export const SHAPES: readonly GuestShape[] = [DOMAIN, MACHINE, CONTAINER, SERVICE];
