import type { RequestGuard } from "../index.ts";

export const NEVER_RESTORED: RequestGuard = {
  isSettled: async () => true,
  untilSettled: async () => {},
  track: () => {},
};
