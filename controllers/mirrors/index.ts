/**
 * Mirrors guests to a second site, and runs Promotions. Invariant: a mirrored guest starts only at its primary, and a
 * standby becomes the primary only after the peer has released the guest or a user has forced the promotion.
 */
export { mirrorsController } from "./controller.ts";
export { standbyCopy } from "./drill-subject.ts";
export { forecastPromotion, type PromotionForecast } from "./forecast.ts";
export { showMirrors } from "./metrics.ts";
