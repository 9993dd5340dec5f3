import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { KubeClient } from "../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../lib/kube/testing/control-plane/index.ts";
import { LONG } from "../lib/testing/long.ts";
import { API_VERSION } from "./index.ts";
import { table } from "./testdata/table.ts";
import { prepareRows, startApi, tryRow } from "./testing/index.ts";
import { PLURALS } from "./types.ts";

const skip = whyNoControlPlane() ?? false;
const rows = [...table("refusals.yaml"), ...table("accepted.yaml")].map((row, index) => ({
  row,
  namespace: row.before === undefined ? "of-nothing" : `row-${index}`,
}));

/** The tables have the text of kubectl, which lists the causes on lines of their own. */
function asTheServerWritesIt(text: string): string {
  const [head = "", ...causes] = text.replace(/^The (\w+)/, "$1.quorate.dev").split("\n* ");
  return causes.length === 0 ? head : `${head} [${causes.join(", ")}]`;
}

/** For a CEL rule, Kubernetes 1.34 prints the field's type. The tables have the text of 1.36: a scalar's value, or nothing. */
function assertAnswer(actual: string, expected: string): void {
  const types = [...actual.matchAll(/Invalid value: ("(?:string|integer|object|array)": )?/g)];
  const withTypes = expected.replace(/Invalid value: (?:"(?:[^"\\]|\\.)*": |-?\d+: )?/g, (value) => {
    const [printed, type] = types.shift() ?? [];
    return type === undefined ? value : printed;
  });
  assert.equal(actual, withTypes);
}

describe("the API server", { skip, concurrency: 4 }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig, { unknownFields: "Strict" });
    await prepareRows(controlPlane, rows);
  });
  after(() => controlPlane?.stop());

  const create = ({ kind, metadata, ...rest }, namespace) =>
    client
      .create(
        { apiVersion: API_VERSION, kind, plural: PLURALS[kind], namespaced: true },
        { ...rest, metadata: { ...metadata, namespace } },
        { dryRun: true },
      )
      .then(
        () => "(accepted)",
        ({ message }) => message.replace(/^create .*?: /, ""),
      );

  for (const { row, namespace } of rows) {
    it(`${row.error === undefined ? "accepts" : "refuses"} ${row.name}`, async () => {
      const expected = row.error ?? "(accepted)";
      // A run of kubectl costs far more than the request.
      if (LONG || row.before !== undefined || expected.startsWith("Error from server"))
        assertAnswer((await tryRow(controlPlane, row, namespace)) ?? "(accepted)", expected);
      else assertAnswer(await create(row.manifest, namespace), asTheServerWritesIt(expected));
    });
  }
});
