import { VERSION_1 } from "./version-1.ts";
import { VERSION_2 } from "./version-2.ts";
import type { WireFormat } from "./wire-format.ts";

/** The protocol versions that this agent speaks, oldest first. */
export const WIRE_FORMATS: readonly WireFormat[] = [VERSION_1, VERSION_2];
