/**
 * `make picture`: the README's picture of `kubectl quorate ui`, from the lab that `make demo` has left up.
 *
 * usage: node e2e/picture.ts [--name LAB] [--out FILE]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { launchBrowser, newPage, startUi } from "../plugin/ui/testing/browser.ts";
import { ensureHostPackages, findLab } from "./lab/index.ts";

const { values } = parseArgs({
  options: {
    name: { type: "string", default: "demo" },
    out: { type: "string", default: join(import.meta.dirname, "../docs/ui.png") },
  },
});
const lab = findLab(values.name);
if (lab === undefined) {
  console.error(`no lab "${values.name}" is up; run make demo first`);
  process.exit(1);
}
await ensureHostPackages(undefined, ["fonts-inter"]);
using ui = await startUi({ kubeconfig: lab.kubeconfig, namespace: "lab" });
await using browser = await launchBrowser();
const { page } = await newPage(browser, { viewport: { width: 1280, height: 600 }, deviceScaleFactor: 1.5 });
await page.goto(ui.url);
await page.locator(".host").first().waitFor();
await page.screenshot({ path: values.out, fullPage: true });
console.log(values.out);
