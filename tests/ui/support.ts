import { fileURLToPath } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { findOnPath } from "../support/processes.ts";
import { type ServedConsole, startServedConsole } from "../support/served-console.ts";

const NAMES = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];

const path =
  process.env.KVORUM_TEST_CHROMIUM ||
  NAMES.map(findOnPath).find((found) => found !== undefined && found !== "");

/** Why no test in a browser can run; undefined: they can. */
export const noBrowser =
  path === undefined ? "no Chromium on PATH and none named in KVORUM_TEST_CHROMIUM" : undefined;

/** Chromium without a window. Names of `hosts` lead to this machine. */
export function launchBrowser(
  hosts: readonly string[] = [],
  { hasPageCache = false } = {},
): Promise<Browser> {
  const rules = hosts.map((host) => `MAP ${host} 127.0.0.1`).join(",");
  return chromium.launch({
    executablePath: path!,
    ignoreDefaultArgs: hasPageCache ? ["--disable-back-forward-cache"] : [],
    // Its sandbox does not start for root, as whom containers run.
    args: ["--no-sandbox", ...(rules === "" ? [] : [`--host-resolver-rules=${rules}`])],
  });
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
