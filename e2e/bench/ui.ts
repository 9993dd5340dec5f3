/** How soon the page shows a large cluster and a change in it, beside the commands that one would type instead. */
import { startApi } from "../../crds/testing/index.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { startPlugin } from "../../plugin/console/testing/index.ts";
import { launchBrowser, newPage, startUi } from "../../plugin/ui/testing/browser.ts";
import { largeCluster, putAll, setStatus } from "../../plugin/ui/testing/objects.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const namespace = "lab";

interface UiOptions {
  readonly nodes: number;
  readonly guests: number;
  readonly underHa: number;
  readonly runs: number;
}

export async function ui({ nodes, guests, underHa, runs }: UiOptions): Promise<void> {
  await using undo = new AsyncDisposableStack();
  const controlPlane = undo.adopt(await startApi(), (started) => started.stop());
  const user = { kubeconfig: controlPlane.kubeconfig, namespace };
  const client = KubeClient.fromKubeconfig(user.kubeconfig, { timeoutMs: 60_000 });
  await controlPlane.kubectl(["create", "namespace", namespace]);
  await putAll(client, namespace, largeCluster(nodes, guests, underHa));
  const browser = undo.use(await launchBrowser());
  const { page } = await newPage(browser);
  const rows: (readonly [string, number[]])[] = [];
  const measure = async (what: string, work: (run: number) => Promise<unknown>, prepare?: () => Promise<unknown>) => {
    const times: number[] = [];
    for (let run = 0; run < runs; run++) {
      await prepare?.();
      const began = performance.now();
      await work(run);
      times.push(performance.now() - began);
    }
    process.stderr.write(`    ${what}: ${times.map(Math.round).join(", ")} ms\n`);
    rows.push([what, times]);
  };
  // Until the frame after the one that has the text.
  const painted = (text: string) =>
    page.evaluate(`new Promise((done) => {
      const look = () => document.querySelector("main")?.textContent.includes(${JSON.stringify(text)})
        ? requestAnimationFrame(() => setTimeout(done)) : setTimeout(look, 10);
      look();
    })`);

  await measure("kubectl get guests", () => controlPlane.kubectl(["get", "guests", "-n", namespace]));
  await measure("kubectl quorate status", () => startPlugin(user, "status").ended);
  await measure("start of kubectl quorate ui", async () => (await startUi(user))[Symbol.dispose]());
  const { url } = undo.use(await startUi(user));
  const views = [
    ["overview", "", `${guests} running`],
    ["guest list", "guests", "vm-1"],
    ["a guest", "guests/vm-1", "Why it is"],
    ["a host, with its forecast", "hosts/n1", "its quorum"],
  ] as const;
  for (const [name, path, text] of views)
    await measure(
      `first paint: ${name}`,
      () => page.goto(`${url}#/${path}`, { waitUntil: "commit" }).then(() => painted(text)),
      () => page.goto("about:blank"),
    );
  const change = (status: object) =>
    setStatus(client, namespace, { kind: "Guest", metadata: { name: "vm-1" }, status });
  await page.goto(`${url}#/`);
  await painted(`${guests} running`);
  await measure("update: overview", async (run) => {
    await change({ state: run % 2 === 0 ? "Stopped" : "Running" });
    await painted(`${guests - 1 + (run % 2)} running`);
  });
  await page.goto(`${url}#/guests`);
  if (guests > 100) await page.locator("button.more").click();
  await painted(`vm-${guests}`);
  await measure("update: list with all rows", (run) =>
    change({ addresses: [`192.0.2.${run}`] }).then(() => painted(`192.0.2.${run}`)),
  );

  const usual = median(rows[0]?.[1] ?? []);
  printTable(
    `ui: ${nodes} hosts, ${guests} guests, ${Math.min(guests, underHa)} under HA with a copy each, ${runs} runs; ${machine()}`,
    ["", "median, ms", "worst, ms", "to kubectl get"],
    rows.map(([what, times]) => [
      what,
      number(median(times), 0),
      number(Math.max(...times), 0),
      number(median(times) / usual, 2),
    ]),
  );
}
