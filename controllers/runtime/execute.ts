import { API_VERSION, undeclaredFields, WRITERS } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { execute as executeAny, type KubeApi, type KubeObject, type Write } from "../../lib/kube/index.ts";

/**
 * Executes a controller's write; all of them go through here. A write that `crds/writers.ts` does not declare is
 * refused as a bug, because it could overwrite a field that another component owns.
 * @returns the object after a server-side apply
 * @throws ApiError, QuorateError WriteNotDeclared
 */
export async function execute(
  client: KubeApi,
  write: Write,
  options: { readonly signal?: AbortSignal } = {},
): Promise<KubeObject | undefined> {
  const problem = write.type.apiVersion === API_VERSION ? problemOf(write) : undefined;
  if (problem !== undefined) throw new QuorateError("WriteNotDeclared", `${problem}: add it to crds/writers.ts`);
  return executeAny(client, write, options);
}

function problemOf(write: Write): string | undefined {
  const { kind } = write.type;
  if (write.verb === "delete")
    return WRITERS.some((writer) => writer.kind === kind && writer.deletes) ? undefined : `nobody deletes a ${kind}`;
  const isApplied = write.verb !== "patch" && write.verb !== "create";
  if (write.verb === "create" && !WRITERS.some((writer) => writer.kind === kind && writer.creates))
    return `nobody makes a ${kind}`;
  const repeats = (write.verb === "patch" && write.repeats) || [];
  const fields = undeclaredFields(
    kind,
    write.manager,
    write.verb === "patch" ? write.change : write.object,
    isApplied,
  ).filter((field) => !repeats.includes(field));
  return fields.length === 0 ? undefined : `${write.manager} does not write ${fields.join(", ")} of a ${kind}`;
}
