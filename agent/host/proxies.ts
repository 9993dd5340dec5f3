import type { Host } from "./host.ts";

const PROXY = /^\s*(?:export\s+)?((?:https?|all|no)_proxy)=["']?([^"'\r\n]*)/gim;

/** The proxy variables that systemd gives to services, overridden by /etc/environment. */
export async function proxyVariables(host: Host): Promise<Record<string, string>> {
  const systemd = await host.run("systemctl", ["show-environment"], { timeoutMs: 30_000 }).catch(() => {});
  const text = `${systemd?.stdout ?? ""}\n${(await host.readFile("/etc/environment")) ?? ""}`;
  // Lower-case the variable names, because curl ignores HTTP_PROXY in capitals.
  return Object.fromEntries(
    [...text.matchAll(PROXY)].map(([, name = "", value = ""]) => [name.toLowerCase(), value.trim()]),
  );
}
