/** Deliberate bugs, to test that the two-site simulation detects them. */
import { MIGRATIONS, PROMOTIONS, REPLICATION_JOBS } from "../../crds/index.ts";
import { changed } from "../defect-objects.ts";
import { through } from "../seams.ts";
import type { Defect } from "../stage.ts";

export const SITE_DEFECTS: Readonly<Record<string, Defect>> = {
  "move-stops-jobs": {
    summary: "no job runs while its guest is migrated",
    plant: ({ api }) => {
      const isMoving = (guest: string) =>
        api.all(MIGRATIONS).some(({ spec, status }) => spec.guestName === guest && !status?.completionTime);
      const see = changed(REPLICATION_JOBS, ({ spec }) => ({ spec: { ...spec, suspend: isMoving(spec.guestName) } }));
      return { agent: (client) => through(client, { see }) };
    },
  },
  "promotion-never-ends": {
    summary: "the controllers do not see that a Promotion has begun",
    plant: () => ({
      controllers: (client) =>
        through(client, {
          see: (type, object) => (type.plural === PROMOTIONS.plural && "status" in object ? undefined : object),
        }),
    }),
  },
};
