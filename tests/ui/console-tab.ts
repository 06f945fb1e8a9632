// The tab in which a test edits keys, and the steps that such tests share.

import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach } from "vitest";
import { type ConsoleCluster, put, startEngines } from "./console-clusters.ts";
import { beginIntercepting, launchBrowser, noBrowser, resetTab } from "./support.ts";

let browser: Browser;
export let cluster: ConsoleCluster;
export let page: Page;

/** Gives the calling file a member with the key "other", and a tab that each test finds empty. */
export function setUpConsole(): void {
  beforeAll(async () => {
    if (noBrowser !== undefined) return;
    [browser, cluster] = await Promise.all([launchBrowser(), startEngines(["lmdb"])]);
    await put(cluster, "other", "another value");
    page = await browser.newPage();
  });
  beforeEach(async () => {
    await resetTab(page);
    await beginIntercepting(page);
  });
  afterAll(async () => {
    await Promise.all([browser?.close(), cluster?.stop()]);
  });
}

export const row = (name: string) => page.getByRole("treeitem", { name, exact: true });
export const button = (name: string) => page.getByRole("button", { name, exact: true });
export const editor = () => page.getByRole("textbox", { name: "Value" });
export const keyField = () => page.getByRole("textbox", { name: "Key", exact: true });
export const go = (name: string) => page.getByRole("link", { name, exact: true }).click();
export const paneText = () => page.locator(".pane").innerText();

/** By then effects have run, and the browser has taken the focus from what is disabled. */
export const nextFrame = () =>
  page.evaluate("new Promise((go) => requestAnimationFrame(() => setTimeout(go)))");

/** Opens the console at a key whose value is "first". */
export async function openAt(key: string): Promise<void> {
  await put(cluster, key, "first");
  await cluster.open(page, `/keys/${key}`);
  await Promise.all([button("Edit").waitFor(), row(key).waitFor()]);
}

export async function type(text: string): Promise<void> {
  await editor().focus();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(text);
}

/** Holds the console's calls of `path` back. The result lets them pass, or fail. */
export async function hold(path: string): Promise<(how?: "continue" | "abort") => void> {
  let release: (how: "continue" | "abort") => void;
  const released = new Promise<"continue" | "abort">((resolve) => {
    release = resolve;
  });
  await page.route(`**/v3/${path}`, async (route) => route[await released]());
  return (how = "continue") => release(how);
}
