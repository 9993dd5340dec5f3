/**
 * node:http. An `import` of it evaluates all its getters, which load Node's WebSocket client: a tenth of a call of the
 * plugin.
 */
export default process.getBuiltinModule("node:http");
