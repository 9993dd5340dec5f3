/**
 * node:http without an `import`, which would evaluate all its getters and load Node's WebSocket client. That costs a
 * tenth of the run time of a plugin command.
 */
export default process.getBuiltinModule("node:http");
