import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { imageConfig } from "./index.ts";

test("the Containerfile configures the image as `make image` does", () => {
  const { labels, environment, user, entrypoint } = imageConfig();
  const text = readFileSync(join(import.meta.dirname, "../../Containerfile"), "utf8");
  assert.deepEqual(text.split("FROM scratch\n")[1]?.trim().split("\n"), [
    "COPY --from=build /rootfs /",
    ...Object.entries(labels).map(([name, value]) => `LABEL ${name}="${value}"`),
    ...environment.map((variable) => `ENV ${variable}`),
    `USER ${user}`,
    "WORKDIR /",
    `ENTRYPOINT ${JSON.stringify(entrypoint)}`,
  ]);
});
