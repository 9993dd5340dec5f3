/** Writes YAML that kubectl reads back unchanged. Pure. */
import { DUMP_SCHEMA, defineScalarTag, dump, NOT_RESOLVED } from "js-yaml";

/** kubectl drops underscores and then parses numbers as Go does, which accepts more than YAML, such as 0X1F. */
const GO_NUMBER = /^[-+]?(0[box][-+]?[\da-f]+|(\d+\.?\d*|\.\d+)(e[-+]?\d+)?)$/i;

/** A string that matches an implicit tag is written in quotes. */
const schema = DUMP_SCHEMA.withTags(
  defineScalarTag("!go-number", {
    implicit: true,
    resolve: (text) => (GO_NUMBER.test(text.replaceAll("_", "")) ? 0 : NOT_RESOLVED),
    identify: () => false,
  }),
);

export function toYaml(value: unknown): string {
  return dump(value, { schema, lineWidth: -1, noRefs: true });
}
