import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { findEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import { base64, type ConsoleCluster, callOf, startRealEtcd } from "./console-clusters.ts";
import { launchBrowser, noBrowser } from "./support.ts";

/** Authentication where one server's verdict is not enough: on three members, and with etcd. */

const inBrowser = testUnless(noBrowser);
const besideEtcd = testUnless(noBrowser ?? (findEtcd() === undefined ? "no etcd" : undefined));
const TOKEN_TTL_SECONDS = 12;

let browser: Browser;

beforeAll(async () => {
  if (noBrowser === undefined) browser = await launchBrowser();
});
afterAll(() => browser?.close());

/** Turns authentication on. The user ann may read these ranges. @returns calls as root */
async function withUsers(call: ConsoleCluster["call"], ranges: readonly (readonly string[])[]) {
  for (const name of ["root", "ann"]) {
    await call("auth/user/add", { name, password: "pw" });
    await call("auth/role/add", { name });
    await call("auth/user/grant", { user: name, role: name });
  }
  for (const [key, range_end] of ranges.map((range) => range.map(base64))) {
    await call("auth/role/grant", { name: "ann", perm: { key, range_end } });
  }
  await call("auth/enable", {});
  return async (path: string, request: object) => call(path, request, await tokenOf(call, "root"));
}

async function tokenOf(call: ConsoleCluster["call"], name: string): Promise<string> {
  return (await call<{ token: string }>("auth/authenticate", { name, password: "pw" })).token;
}

async function newTab(): Promise<Page> {
  const page = await browser.newPage();
  onTestFinished(() => page.close());
  return page;
}

async function signIn(page: Page, name: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("User").fill(name);
  await dialog.getByLabel("Password").fill("pw");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Sign out" }).waitFor();
}

inBrowser("three members stay healthy while tokens expire and members restart", async () => {
  const args = ["--bcrypt-cost=4", `--auth-token-ttl=${TOKEN_TTL_SECONDS}`, STEADY_LEADER];
  const programs = ["lmdb", "lmdb", "lmdb"].map(kvorumOn);
  const cluster = await TestCluster.start({ programs, args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  await cluster.leader();
  const [host, other] = [cluster.at(0), cluster.at(2)];
  const call = callOf(host.clientUrl);
  const ranges = [["/app/a", "/app/c"], ["/app/k"], ["/app/m", "/app/p"]];
  const asRoot = await withUsers(call, ranges);
  for (const key of ["/app/b", "/app/d", "/app/k", "/app/n"]) {
    await asRoot("kv/put", { key: base64(key) });
  }
  const page = await newTab();
  await page.goto(`${host.clientUrl}/ui/`);
  await signIn(page, "ann");
  const names = () => page.locator(".tree .name").allTextContents();
  await expect.poll(names).toEqual(["/app/"]);
  await page.getByRole("treeitem").click();
  await expect.poll(names).toEqual(["/app/", "b", "k", "n"]);

  // The user works in Keys for longer than a token lasts at a member where it is not used.
  const token = await page.evaluate<string>(`sessionStorage.getItem("kvorum-token")`);
  for (const endMs = Date.now() + (TOKEN_TTL_SECONDS + 1) * 1_000; Date.now() < endMs;) {
    await page.keyboard.press("Shift");
    await page.waitForResponse("**/api/summary");
  }
  const statusAtOther = () => callOf(other.clientUrl)("maintenance/status", {}, token);
  await statusAtOther();

  await page.getByRole("link", { name: "Cluster" }).click();
  const cards = async () => {
    await page.keyboard.press("Shift");
    return (await page.locator(".member :is(.badge, .health)").allTextContents()).sort();
  };
  const healthy = ["Follower", "Follower", "Healthy", "Healthy", "Healthy", "Leader"];
  await expect.poll(cards).toEqual(healthy);
  await other.stop();
  await expect.poll(cards).toContain("Away");
  other.launch();
  await expect.poll(cards).toEqual(healthy);
  await expect(statusAtOther()).rejects.toThrow("invalid auth token");
});

besideEtcd("Live shows no change that was made after the permission was revoked", async () => {
  const cluster = await startRealEtcd();
  onTestFinished(() => cluster.stop());
  const asRoot = await withUsers(cluster.call, [["a", "b"]]);
  const page = await newTab();
  await cluster.open(page, "/live/a");
  await signIn(page, "ann");
  await page.getByText("Watching from revision").waitFor();
  const shown = () => page.locator(".feed .feed-key").allTextContents();
  await asRoot("kv/put", { key: base64("allowed") });
  await expect.poll(shown).toEqual(["allowed"]);
  await asRoot("auth/role/revoke", { role: "ann", key: base64("a"), range_end: base64("b") });
  await asRoot("kv/put", { key: base64("a secret") });
  await page.getByText("may not read these keys, so the watch has stopped").waitFor();
  expect(await shown()).toEqual(["allowed"]);
});
