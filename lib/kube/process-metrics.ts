/** Node's process metrics. Import this file lazily: it loads OpenTelemetry, which would slow `kubectl quorate`. */
export { default as collectDefaultMetrics } from "prom-client/lib/defaultMetrics.js";
