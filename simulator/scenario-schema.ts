/** The JSON schema of scenario files. It is lenient, because other tools write numbers as strings and add fields. */
import { Ajv, type ValidateFunction } from "ajv";
import { QuorateError } from "../lib/errors.ts";

/** The allowed values of enumerated scenario fields. The first is the default. */
export const CHOICES = {
  on_shutdown: ["conditional", "freeze", "failover", "migrate"],
  isolation: ["GiveUp", "RunOn", "Reset"],
  scheduler: ["basic", "static", "dynamic"],
  method: ["bruteforce", "topsis"],
  want: ["started", "stopped", "disabled", "ignored"],
  run_strategy: ["Always", "Manual"],
  migration_policy: ["LiveOnly", "Restart"],
} as const;

const choices = (...fields: (keyof typeof CHOICES)[]) =>
  Object.fromEntries(fields.map((field) => [field, { enum: CHOICES[field] }]));

const SERVICE = { properties: choices("want", "run_strategy", "migration_policy") };
const POLICY = {
  properties: {
    ...choices("on_shutdown", "isolation", "scheduler"),
    auto_rebalance: { properties: choices("method") },
  },
};
const SCENARIO = {
  type: "object",
  required: ["setup", "steps", "step_times"],
  properties: {
    setup: {
      type: "object",
      properties: {
        policy: POLICY,
        services: { additionalProperties: SERVICE },
        rules: { type: "array", nullable: true, items: { type: "object" } },
      },
    },
    steps: { type: "array" },
    step_times: { type: "array" },
  },
};

const ajv = new Ajv({ meta: false, validateSchema: false, strictTypes: false, verbose: true });

export const checkScenario = checker("scenario", SCENARIO);
export const checkService = checker("service", SERVICE);

/** Builds a schema validator that throws QuorateError InvalidScenario. */
function checker(what: string, schema: object): (value: unknown, source: string) => void {
  let validate: ValidateFunction | undefined;
  return (value, source) => {
    validate ??= ajv.compile(schema);
    const error = validate(value) ? undefined : validate.errors?.[0];
    if (error === undefined) return;
    const place = error.instancePath.slice(1).replaceAll("/", ".") || "it";
    const problem =
      error.keyword === "enum"
        ? `is ${JSON.stringify(error.data)}, which is none of ${error.params.allowedValues.join(", ")}`
        : error.keyword === "required"
          ? "needs setup, steps and step_times"
          : error.message;
    throw new QuorateError("InvalidScenario", `${source} is no ${what}: ${place} ${problem}`);
  };
}
