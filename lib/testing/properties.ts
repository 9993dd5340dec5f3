/**
 * fast-check with a fixed seed, so that `make test` fails only for what was changed. `make test-long TOPIC=properties`
 * takes new seeds.
 */
import * as fc from "fast-check";
import { LONG } from "./long.ts";

if (!LONG) fc.configureGlobal({ seed: 20261218 });

export { fc };
