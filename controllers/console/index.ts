export { consoleController } from "./controller.ts";
