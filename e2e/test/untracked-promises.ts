/**
 * Loaded before tests that run in virtual time. node:test tracks every promise, to attribute an unhandled rejection to
 * its test, which slows a simulation by a third. Without that, such a rejection fails the whole file.
 */
import hooks from "node:async_hooks";

const { createHook } = hooks;
hooks.createHook = (options) => createHook(Object.assign({ trackPromises: false }, options));
