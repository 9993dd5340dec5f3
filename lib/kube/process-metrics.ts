/** Loaded on demand: it imports OpenTelemetry, which would delay each call of the plugin. */
export { default as collectDefaultMetrics } from "prom-client/lib/defaultMetrics.js";
