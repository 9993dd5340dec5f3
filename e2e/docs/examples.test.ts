/** Checks the commands and manifests of all pages without a cluster, including those that no lab runs. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { loadAll } from "js-yaml";
import { validate } from "../../crds/testing/validate.ts";
import { program } from "../../plugin/program.ts";

const root = join(import.meta.dirname, "../..");

for (const page of ["README.md", ...globSync(["docs/*.md", "docs/!(internals)/*.md"], { cwd: root })]) {
  const text = readFileSync(join(root, page), "utf8");
  const blocks = [...text.matchAll(/^ *```(\w*).*?\n(.*?)^ *```$/gms)].map(([, language, body]) => ({
    language,
    body,
  }));

  describe(page, () => {
    it("has only commands that the plugin's parser accepts", async () => {
      for (const args of blocks.flatMap(({ body }) => commandsIn(body)))
        await assert.doesNotReject(parse(args), args.join(" "));
    });

    it("has only manifests that match their schemas", () => {
      for (const object of blocks.flatMap(manifestsIn))
        assert.deepEqual(validate(object.kind, object), [], `${object.kind} ${object.metadata.name}`);
    });
  });
}

/** The arguments of each call of the plugin, up to a pipe or a redirection. Placeholders become a valid name. */
function commandsIn(block) {
  const code = block
    .replaceAll("\\\n", " ")
    .replaceAll(/#.*/g, "")
    .replaceAll(/\bNAME\b|\$\w+|(?<=--guests )…/g, "name")
    .replaceAll("…", "");
  return [...code.matchAll(/kubectl quorate ([^|<>;\n]*)/g)].map(([, line]) =>
    [...line.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map(([, ...forms]) => forms.find((form) => form !== undefined)),
  );
}

async function parse(args) {
  const top = await program(args);
  const stubActions = (command) => {
    if (command !== top) command.action(() => undefined);
    command.commands.forEach(stubActions);
  };
  stubActions(top);
  await top.parseAsync(args, { from: "user" });
}

function manifestsIn({ language, body }) {
  const documents = language === "yaml" ? [body] : [...body.matchAll(/<<EOF\n(.*?)^EOF$/gms)].map(([, yaml]) => yaml);
  return documents.flatMap((yaml) => loadAll(yaml)).filter((object) => object?.apiVersion?.startsWith("quorate.dev/"));
}
