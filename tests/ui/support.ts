import { fileURLToPath } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { DEADLINE_MS } from "../support/deadline.ts";
import { findOnPath } from "../support/processes.ts";
import { type ServedConsole, startServedConsole } from "../support/served-console.ts";

const NAMES = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];

const path =
  process.env.KVORUM_TEST_CHROMIUM ||
  NAMES.map(findOnPath).find((found) => found !== undefined && found !== "");

/** Why no test in a browser can run; undefined: they can. */
export const noBrowser =
  path === undefined ? "no Chromium on PATH and none named in KVORUM_TEST_CHROMIUM" : undefined;

/**
 * Chromium loads its address bar as two web pages for each window, which costs more than most tests
 * do. A second --disable-features replaces Playwright's, so the later names repeat those.
 */
const DISABLED_FEATURES = [
  "WebUIOmniboxPopup",
  "WebUIOmniboxAimPopup",
  "SpareRendererForSitePerProcess",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "AvoidCorsURLLoaderRestartOnRedirect",
  "DestroyProfileOnBrowserClose",
  "PaintHolding",
  "ThirdPartyStoragePartitioning",
  "HttpsUpgrades",
  "HttpsFirstBalancedModeAutoEnable",
  "LensOverlay",
  "MediaRouter",
  "OptimizationHints",
  "NetworkTimeServiceQuerying",
  "AimEnabled",
  "PreconnectToSearch",
];

/** Chromium without a window. Names of `hosts` lead to this machine. */
export async function launchBrowser(
  hosts: readonly string[] = [],
  { hasPageCache = false } = {},
): Promise<Browser> {
  const rules = hosts.map((host) => `MAP ${host} 127.0.0.1`).join(",");
  const browser = await chromium.launch({
    executablePath: path!,
    ignoreDefaultArgs: hasPageCache ? ["--disable-back-forward-cache"] : [],
    args: [
      // Its sandbox does not start for root, as whom containers run.
      "--no-sandbox",
      "--disable-gpu",
      `--disable-features=${DISABLED_FEATURES}`,
      ...(rules === "" ? [] : [`--host-resolver-rules=${rules}`]),
    ],
  });
  return browser.on("context", (context) => context.setDefaultTimeout(DEADLINE_MS));
}

/**
 * Call this before the page loads, if a later route must catch the very next call. The browser begins
 * to intercept calls only a moment after the first route is set.
 */
export async function beginIntercepting(page: Page): Promise<void> {
  await page.route("**/v3/**", (route) => route.fallback());
}

/** Playwright's default. */
const VIEWPORT = { width: 1280, height: 720 };

/**
 * Makes a tab fit for the next test, which costs far less than a new one. It keeps its history and
 * its context's cookies and clock. It stays at its origin, since another one gets another process.
 */
export async function resetTab(page: Page): Promise<void> {
  await page.unrouteAll({ behavior: "ignoreErrors" });
  if (page.url() === "about:blank") return;
  await page.goto(new URL("/version", page.url()).href);
  await page.evaluate("sessionStorage.clear()");
  await page.setViewportSize(VIEWPORT);
  await page.mouse.move(0, 0);
}

/** What the page complained of, violations of its content security policy among them. */
export function complaintsOf(page: Page): readonly string[] {
  const complaints: string[] = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error") complaints.push(message.text());
  });
  return complaints;
}

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));

/** For machines with more to do than this. */
const PATIENCE = "--dial-timeout=30s";

/** `kvorumctl ui` for these endpoints. */
export function serveConsole(endpoint: string, ...args: readonly string[]): Promise<ServedConsole> {
  return startServedConsole([KVORUMCTL], ["--endpoints", endpoint, PATIENCE, ...args]);
}
