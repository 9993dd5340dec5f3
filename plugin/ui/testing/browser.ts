/** Debian's Chromium, and `kubectl quorate ui` as a user starts it. */
import { existsSync } from "node:fs";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { ensureHostPackages } from "../../../e2e/lab/index.ts";
import { startPlugin, type User } from "../../console/testing/index.ts";

const CHROMIUM = "/usr/bin/chromium";
/** The timeout of browser operations, long enough for a heavily loaded machine. */
const PATIENCE_MS = 120_000;

export function whyNoBrowser(): string | undefined {
  return existsSync(CHROMIUM) || process.getuid?.() === 0
    ? undefined
    : "needs Debian's chromium, or root to install it";
}

export async function launchBrowser(): Promise<Browser> {
  if (!existsSync(CHROMIUM)) await ensureHostPackages(undefined, ["chromium"]);
  const args = ["--disable-gpu", "--disable-software-rasterizer", "--font-render-hinting=none", "--disable-lcd-text"];
  return chromium.launch({ executablePath: CHROMIUM, args, timeout: PATIENCE_MS });
}

/** @returns the page, and a live list of its exceptions, CSP violations, failed loads and external requests */
export async function newPage(
  browser: Browser,
  options: BrowserContextOptions = {},
): Promise<{ page: Page; faults: string[] }> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  const faults: string[] = [];
  page.setDefaultTimeout(PATIENCE_MS);
  page.on("pageerror", (error) => faults.push(String(error.stack)));
  page.on(
    "console",
    (message) => /Content Security Policy|Failed to load/.test(message.text()) && faults.push(message.text()),
  );
  page.on("request", (request) => /^(data:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || faults.push(request.url()));
  return { page, faults };
}

export async function startUi(user: User): Promise<Disposable & { readonly url: string }> {
  const plugin = startPlugin(user, "ui");
  const [url] = await plugin.untilPrinted("stdout", /http:\S+\/(?=\n)/);
  return { url, [Symbol.dispose]: plugin[Symbol.dispose] };
}
