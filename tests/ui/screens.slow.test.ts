import { buildName, thisBuild } from "@kvorum/base/node";
import type { MemberReport, MemberStatus, MembersResponse } from "@kvorum/ui/host-api";
import type { Browser, Page, Request } from "playwright-core";
import { afterAll, beforeAll, describe, expect } from "vitest";
import { findEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import {
  base64,
  type ConsoleCluster,
  put,
  startEngines,
  startRealEtcd,
  textAt,
} from "./console-clusters.ts";
import { complaintsOf, launchBrowser, noBrowser } from "./support.ts";

/** Each screen of the console as somebody uses it, for Kvorum and for a real etcd. */

const noEtcd = findEtcd() === undefined ? "no etcd" : undefined;

describe.each([
  { name: "members on three engines", start: startEngines, reason: noBrowser },
  { name: "a real etcd", start: startRealEtcd, reason: noBrowser ?? noEtcd },
])("the console for $name", ({ start, reason }) => {
  const inBrowser = testUnless(reason);
  let browser: Browser;
  let cluster: ConsoleCluster;
  let page: Page;
  let complaints: readonly string[];

  beforeAll(async () => {
    if (reason !== undefined) return;
    [browser, cluster] = await Promise.all([launchBrowser(), start()]);
    page = await (await browser.newContext({ acceptDownloads: true })).newPage();
    complaints = complaintsOf(page);
    // Its first response begins the samples that the Cluster screen draws.
    await cluster.open(page, "/cluster");
    await put(cluster, "/config/shop/limits", '{"rate": 1}');
    await put(cluster, "/config/shop/limits", '{"rate": 2}');
    await put(cluster, "/config/<img src=x onerror=alert(1)>", "<script>alert(1)</script>");
    await put(cluster, "plain", "a: 1\nb: 2\n");
  });
  afterAll(async () => {
    await Promise.all([browser?.close(), cluster?.stop()]);
  });

  const isEtcd = () => cluster.engines.length === 1;
  const root = { name: "root", password: "r" };
  const row = (name: string) => page.getByRole("treeitem", { name, exact: true });
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const type = async (text: string) => {
    await page.getByRole("textbox", { name: "Value" }).focus();
    await page.keyboard.press("Control+a");
    await page.keyboard.type(text);
  };

  inBrowser("weighs little at first, and comes from one address", async () => {
    const first = await (await browser.newContext()).newPage();
    const finished: Request[] = [];
    first.on("requestfinished", (request) => finished.push(request));
    await cluster.open(first, "/keys");
    await first.getByRole("treeitem").first().waitFor();
    const sizes = await Promise.all(finished.map((request) => request.sizes()));
    const bytes = sizes.reduce((sum, size) => sum + size.responseBodySize, 0);
    expect(bytes).toBeGreaterThan(10_000);
    expect(bytes).toBeLessThan(250_000);
    const origins = finished.map((request) => new URL(request.url()).origin);
    expect(new Set(origins).size).toBe(1);
    await first.context().close();
  });

  inBrowser("opens in a browser that lets it store nothing", async () => {
    const strict = await (await browser.newContext()).newPage();
    const refuse = 'get() { throw new DOMException("insecure", "SecurityError"); }';
    await strict.addInitScript(`Object.defineProperty(window, "sessionStorage", { ${refuse} })`);
    await cluster.open(strict, "/keys");
    await strict.getByRole("treeitem").nth(1).waitFor();
    expect(await strict.getByRole("treeitem").count()).toBeGreaterThan(1);
    await strict.context().close();
  });

  inBrowser("shows keys as a tree, and their values as what they are", async () => {
    await cluster.open(page, "/keys");
    await row("/config/ 2 keys").click();
    await row("<img src=x onerror=alert(1)>").waitFor();
    // By the keyboard alone: into the folder, down, and into the next.
    await row("/config/ 2 keys").focus();
    for (const key of ["ArrowRight", "ArrowDown", "ArrowRight"]) await page.keyboard.press(key);
    await row("limits").waitFor();
    for (const key of ["ArrowRight", "Enter"]) await page.keyboard.press(key);
    await page.getByText('"rate"').waitFor();
    expect(await page.getByRole("radio").evaluateAll((all) => all.length)).toBeGreaterThan(4);
    await page.keyboard.press("/");
    await page.keyboard.type("pl");
    await row("plain").click();
    await page.getByText("YAML").waitFor();
    await page.getByRole("searchbox").fill("");
    expect(complaints).toEqual([]);
  });

  inBrowser("lets nobody's change be lost, and shows both", async () => {
    await cluster.open(page, "/keys/plain");
    await button("Edit").click();
    await type("mine");
    await put(cluster, "plain", "theirs");
    await button("Save").click();
    await page.getByText("Somebody changed this key meanwhile").waitFor();
    expect(await page.locator(".removed").textContent()).toContain("theirs");
    expect(await page.locator(".added").textContent()).toContain("mine");
    expect(await textAt(cluster, "plain")).toBe("theirs");
    await button("Overwrite with mine").click();
    await page.locator(".value").getByText("mine").waitFor();
    expect(await textAt(cluster, "plain")).toBe("mine");
  });

  inBrowser("saves by Control+Enter what was typed, with the line ends of the value", async () => {
    await put(cluster, "lines", "a\r\nb\r\n");
    await cluster.open(page, "/keys/lines");
    await button("Edit").click();
    await page.getByRole("textbox", { name: "Value" }).focus();
    for (const key of ["End", "1", "Enter", "c", "Control+Enter"]) await page.keyboard.press(key);
    await expect.poll(() => textAt(cluster, "lines")).toBe("a1\r\nc\r\nb\r\n");
    await cluster.call("kv/deleterange", { key: base64("lines") });
  });

  inBrowser("compacts neither at what is no revision, nor by a double click", async () => {
    await cluster.open(page, "/cluster");
    await page.getByLabel("Compact versions before revision").fill("-1000");
    expect(await button("Compact …").isDisabled()).toBe(true);
    await page.getByLabel("Compact versions before revision").fill("1,000");
    await button("Compact …").dblclick();
    await button("Really compact all before 1,000").waitFor();
  });

  inBrowser("creates a key and deletes it", async () => {
    await cluster.open(page, "/keys");
    await button("New key").click();
    await page.getByRole("textbox", { name: "Key", exact: true }).fill("new");
    await type("1");
    await button("Save").click();
    await page.getByRole("heading", { name: "new", exact: true }).waitFor();
    expect(await textAt(cluster, "new")).toBe("1");
    await button("Delete …").click();
    await button("Delete").click();
    await page.getByText("There is no such key").waitFor();
    expect(await textAt(cluster, "new")).toBeUndefined();
  });

  inBrowser("shows what a key was before it was deleted", async () => {
    const key = base64("again");
    await put(cluster, "again", "first life");
    await cluster.call("kv/deleterange", { key });
    await put(cluster, "again", "second life");
    await cluster.open(page, "/keys/again");
    await page.getByText("History", { exact: true }).click();
    if (isEtcd()) await button("Look for an earlier deletion").click();
    await page.getByText("the key was deleted").waitFor();
    await page.getByText("first life").waitFor();
    await page.getByText("There was none before").waitFor();
  });

  inBrowser("shows what each version changed, and the tree as it was", async () => {
    await cluster.open(page, "/keys/%2Fconfig%2Fshop%2Flimits");
    await page.getByText("History", { exact: true }).click();
    await page.getByText("The key was created at revision 2").waitFor();
    expect(await page.locator(".removed").textContent()).toContain('"rate": 1');
    await page.getByLabel("Revision").fill("2");
    await page.getByText("As it was at revision 2").waitFor();
    await row("plain").waitFor({ state: "detached" });
    await row("/config/ 1 key").waitFor();
    await button("Bring back …").click();
    await page.getByRole("textbox", { name: "Value" }).getByText('{"rate": 1}').waitFor();
    expect(await page.getByLabel("Revision").inputValue()).toBe("");
    await button("Discard …").click();
    await button("Really discard your text").click();
    await button("Edit").click();
    await button("Discard").click();
  });

  inBrowser("shows a deleted key's versions, and reverts its folder", async () => {
    const { ID } = await cluster.call<{ ID: string }>("lease/grant", { TTL: 600 });
    await cluster.call("kv/put", { key: base64("/undo/leased"), lease: ID });
    for (const name of ["a", "b"]) await put(cluster, `/undo/${name}`, `old ${name}`);
    await cluster.call("kv/deleterange", { key: base64("/undo/"), range_end: base64("/undo0") });
    await cluster.call("lease/revoke", { ID });
    await put(cluster, "/undo/new ", "later");
    await cluster.open(page, "/keys/%2Fundo%2Fa");
    if (isEtcd()) await button("Look for its deletion").click();
    await page.getByText("old a").waitFor();
    expect(await page.locator(".versions time").count()).toBe(isEtcd() ? 0 : 2);
    await button("Revert its folder to before this …").click();
    await page
      .locator("details", { hasText: "1 key to delete" })
      .getByText("/undo/new\\x20")
      .waitFor();
    await page.getByText("now no key → then old a").click();
    await page.locator(".difference .added").getByText("old a").waitFor();
    await put(cluster, "/undo/b", "theirs");
    await button("Revert 3 keys …").click();
    await page.getByRole("button", { name: "Really" }).click();
    await page.locator("details", { hasText: "changed meanwhile" }).getByText("/undo/b").waitFor();
    await page.locator("details", { hasText: "lease is gone" }).getByText("/undo/leased").waitFor();
    const values = ["a", "b", "leased", "new "].map((name) => textAt(cluster, `/undo/${name}`));
    expect(await Promise.all(values)).toEqual(["old a", "theirs", undefined, undefined]);
  });

  inBrowser("finds a key by a part of its name, and its lease", async () => {
    await cluster.call("lease/grant", { ID: "255", TTL: 600 });
    await cluster.call("kv/put", { key: base64("/locks/<b>mine</b>"), lease: "255" });
    await cluster.open(page, "/keys");
    await page.getByRole("searchbox").fill(">mine");
    await page.getByRole("searchbox").press("Enter");
    await page.getByRole("link", { name: "/locks/<b>mine</b>" }).click();
    await page.getByRole("searchbox").fill("");
    await page.getByRole("link", { name: "ff", exact: true }).click();
    await page.getByRole("row", { name: "10 min /locks/<b>mine</b>" }).waitFor();
  });

  inBrowser("shows a member with an untrusted certificate as unknown, not as down", async () => {
    const problem = "the server's certificate is not trusted (self-signed certificate): add its CA";
    const other = await browser.newPage();
    await other.route("**/api/members", async (route) => {
      const summary = await (await route.fetch()).json();
      const member = { ...summary.members[0], isLeader: false, isHealthy: false, status: null };
      await route.fulfill({ json: { ...summary, members: [{ ...member, problem }] } });
    });
    await cluster.open(other, "/cluster");
    await other.getByText(`Health unknown ${problem}`).waitFor();
    expect(await other.getByText("Away").count()).toBe(0);
    await other.unrouteAll({ behavior: "ignoreErrors" });
    await other.close();
  });

  inBrowser("shows sizes and traffic, or says that the cluster has none", async () => {
    await put(cluster, "/big/blob", "x".repeat(50_000));
    await page.route("**/diagnostics/usage", async (route) => {
      const limits = [{ prefix: base64("/full/"), unit: "keys", max: "4", used: "3" }];
      await route.fulfill({ json: { ...(await (await route.fetch()).json()), limits } });
    });
    await cluster.open(page, "/usage");
    if (isEtcd()) await page.getByText("No member of this cluster reports sizes").waitFor();
    else {
      const sizes = page.getByRole("table", { name: "By prefix" });
      await sizes.getByRole("row").nth(1).getByRole("link", { name: "/big/" }).waitFor();
      await page.getByRole("row", { name: "/full/ 75 % 3 keys 4 keys" }).waitFor();
    }
    await page.unrouteAll({ behavior: "wait" });
    await cluster.open(page, "/traffic");
    if (isEtcd()) await page.getByText("No member of this cluster counts traffic").waitFor();
    else await page.getByRole("cell", { name: "KV/Put" }).waitFor();
    await cluster.open(page, "/keys");
    await button("Refresh").click();
    await row("/big/ 1 key").waitFor();
    if (!isEtcd()) await row("/big/ 1 key").getByText("50.0 kB").waitFor();
    const legend = page.getByText("Sizes include each key's name and metadata");
    expect(await legend.count()).toBe(isEtcd() ? 0 : 1);
    expect(await page.getByRole("alert").count()).toBe(0);
  });

  inBrowser("takes a time without a zone as the browser's, and shows that zone", async () => {
    const abroad = await browser.newPage({ timezoneId: "Asia/Tokyo" });
    // The member has no record of a time that this test could know beforehand.
    const asked: unknown[] = [];
    await abroad.route("**/diagnostics/revisionat", (route) => {
      asked.push(route.request().postDataJSON());
      return route.fulfill({ json: { revision: "2" } });
    });
    await cluster.open(abroad, "/revert/plain");
    const target = abroad.getByLabel("To revision or time (Asia/Tokyo)");
    await target.fill("2027-01-03 14:05");
    await target.press("Enter");
    if (isEtcd()) await abroad.getByRole("alert").waitFor();
    else await abroad.getByText("(2027-01-03 14:05:00 GMT+09:00)").waitFor();
    expect(asked).toEqual(isEtcd() ? [] : [{ time_ms: String(Date.UTC(2027, 0, 3, 5, 5)) }]);
    await abroad.close();
  });

  inBrowser("takes a revision as it prints it, and dates a replayed change", async () => {
    await cluster.open(page, "/live/plain");
    await page.getByLabel("From revision").fill("0,002");
    await page.getByLabel("From revision").press("Enter");
    const time = page.locator("summary", { hasText: "created" }).locator(".time");
    await time.getByText(isEtcd() ? "time unknown" : /\d\d:\d\d/).waitFor();
    await page.getByLabel("From revision").fill("");
  });

  inBrowser("goes on with a watch after a break, without a gap", async () => {
    await cluster.open(page, "/live/jobs");
    await page.getByText("Watching from revision").waitFor();
    await put(cluster, "jobs/1", "first");
    await page.getByText("jobs/1").waitFor();
    cluster.relay.cut();
    await page.getByText("The connection was lost").waitFor();
    await put(cluster, "jobs/2", "second");
    cluster.relay.mend();
    await page.getByText("Reconnected after").waitFor();
    await page.getByText("jobs/2").waitFor();
    await button("Stop").click();
  });

  inBrowser("shows the members, their figures, and what can be done to them", async () => {
    await cluster.open(page, "/cluster");
    for (const engine of cluster.engines) {
      await page.getByRole("definition").getByText(engine, { exact: true }).waitFor();
    }
    await page.getByText(`served by Kvorum ${buildName(thisBuild())}`).waitFor();
    await page.locator(".plot canvas").first().waitFor();
    await showsProgress();
    const download = page.waitForEvent("download");
    await button("Snapshot").first().click();
    expect((await download).suggestedFilename()).toMatch(/\.db$/);
    await button("Defragment …").first().click();
    await page.getByRole("button", { name: "Really" }).click();
    await page.getByText("Defragmented:").waitFor();
    const { members } = await cluster.call<{ members: { ID: string }[] }>(
      "cluster/member/list",
      {},
    );
    const alarm = { memberID: members[0]!.ID, alarm: "NOSPACE" };
    await cluster.call("maintenance/alarm", { action: "ACTIVATE", ...alarm });
    await page.getByText("has reached its quota").waitFor();
    expect(await page.getByText("Healthy").count()).toBe(0);
    await page.getByRole("definition").getByText(BigInt(alarm.memberID).toString(16)).waitFor();
    for (const view of ["Keys", "Leases", "Cluster"]) {
      await page.getByRole("link", { name: view, exact: true }).click();
      await page.getByRole("alert").getByText("NOSPACE").waitFor();
    }
    await button("Disarm").click();
    await page.getByText("has reached its quota").waitFor({ state: "detached" });
    if (isEtcd()) return;
    await button("Make leader").first().click();
    await page.getByText("Leads the cluster now").waitFor();
  });

  inBrowser("asks who one is, and shows what one may", async () => {
    const { call } = cluster;
    await call("auth/user/add", root);
    await call("auth/role/add", { name: "root" });
    await call("auth/user/grant", { user: "root", role: "root" });
    await cluster.open(page, "/users");
    await page.getByLabel("New user").fill("ana");
    await page.getByRole("main").getByLabel("Password").fill("a");
    await button("Add user").click();
    await page.getByLabel("New role").fill("shop");
    await button("Add role").click();
    await page.getByLabel("Give ana a role").selectOption("shop");
    await button("Give shop").click();
    await button("Revoke the role shop from ana").waitFor();
    const field = page.getByLabel("Key for shop");
    await field.fill("/config/");
    await field.press("Enter");
    await expect.poll(() => field.inputValue()).toBe("");
    // With the field empty, this must not grant all keys.
    await field.press("Enter");
    await button("Turn it on").click();
    await signIn("ana", "a");
    await page.getByText("Only root sees and changes others").waitFor();
    await page.getByRole("link", { name: "Keys" }).click();
    await row("/config/shop/ 1 key").waitFor();
    await row("plain").waitFor({ state: "detached" });
    await page.getByRole("searchbox").fill("i");
    await page.getByRole("searchbox").press("Enter");
    await page.getByText("2 found in all 2 keys").waitFor();
    if (isEtcd()) return;
    await page.getByRole("link", { name: "Usage" }).click();
    await page.getByText("Only the keys that you may read").waitFor();
    await page.getByRole("link", { name: "Traffic" }).click();
    await page.getByText("Only a user with the role root").waitFor();
  });

  inBrowser("keeps what was typed while one signs in again", async () => {
    page = await (await browser.newContext()).newPage();
    // Otherwise a poll may find the token expired before the write does.
    await page.route("**/api/{summary,members}", (route) => route.abort());
    await cluster.open(page, "/keys/plain");
    await signIn("root", "r");
    await button("Edit").click();
    await type("kept");
    const { token } = await cluster.call<{ token: string }>("auth/authenticate", root);
    const changed = { name: "root", password: "new" };
    await cluster.call("auth/user/changepw", changed, token);
    await button("Save").click();
    await signIn("root", "new");
    await page.locator(".value").getByText("kept").waitFor();
  });

  /** A store as small as this is defragmented before anybody sees it. */
  async function showsProgress(): Promise<void> {
    await page.route("**/ui/api/members", async (route) => {
      const response = await route.fetch();
      const { members, ...rest }: MembersResponse = await response.json();
      const defragmentation = { doneBytes: 1_000, totalBytes: 4_000 };
      const change = { isDefragmenting: true, defragmentation };
      const json = { ...rest, members: members.map((one) => changed(one, change)) };
      await route.fulfill({ response, json });
    });
    const bar = page.getByRole("progressbar", { name: "Part that is defragmented" });
    await bar.first().waitFor();
    await page.getByText("25 % of 4.00 kB").first().waitFor();
    // The handler may be at work on the next poll.
    await page.unrouteAll({ behavior: "wait" });
  }

  async function signIn(name: string, password: string): Promise<void> {
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("User").fill(name);
    await dialog.getByLabel("Password").fill(password);
    await dialog.getByRole("button", { name: "Sign in" }).click();
  }
});

function changed(member: MemberReport, change: Partial<MemberStatus>): MemberReport {
  return { ...member, status: member.status && { ...member.status, ...change } };
}
