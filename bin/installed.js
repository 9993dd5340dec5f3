/** The entry point where npm installed the sources. */
import "./strip-types.js";

await import("./main.ts");
