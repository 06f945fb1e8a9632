import { reservePort } from "@kvorum/base/testing";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { testUnless } from "../support/skip.ts";
import { base64, type ConsoleCluster, put, startEngines, textAt } from "./console-clusters.ts";
import { launchBrowser, noBrowser, resetTab } from "./support.ts";

/**
 * The cluster changes or stops behind an open console, which must not show old state as current.
 */

const inBrowser = testUnless(noBrowser);
let browser: Browser;
let cluster: ConsoleCluster;
let page: Page;

beforeAll(async () => {
  if (noBrowser !== undefined) return;
  [browser, cluster] = await Promise.all([launchBrowser(), startEngines(["lmdb"])]);
  page = await browser.newPage();
});
beforeEach(() => resetTab(page));
afterAll(async () => {
  await Promise.all([browser?.close(), cluster?.stop()]);
});

const button = (name: string) => page.getByRole("button", { name, exact: true });
const go = (name: string) => page.getByRole("link", { name, exact: true }).click();
const editor = () => page.getByRole("textbox", { name: "Value" });
const textOf = (selector: string) => () => page.locator(selector).innerText();
const pane = textOf(".pane");
const remove = (key: string) => cluster.call("kv/deleterange", { key: base64(key) });

async function openAt(key: string, ...values: readonly string[]): Promise<void> {
  for (const value of values) await put(cluster, key, value);
  await cluster.open(page, `/keys/${key}`);
  await page.getByText(values.length === 0 ? "There is no such key" : "Value size").waitFor();
}

/** For a test that installs a clock, or whose cluster ends with it. */
async function useOwnTab(): Promise<void> {
  const shared = page;
  page = await browser.newPage();
  onTestFinished(async () => {
    await page.close();
    page = shared;
  });
}

async function revisionNow(): Promise<string> {
  const { header } = await cluster.call<{ header: { revision: string } }>("maintenance/status", {});
  return header.revision;
}

inBrowser.each(["history", "deleted", "revision"])(
  "a version that is brought back replaces no unseen value: %s",
  async (key) => {
    await put(cluster, key, "first");
    const revision = await revisionNow();
    await (key === "deleted" ? remove(key) : put(cluster, key, "second"));
    await cluster.open(page, `/keys/${key}`);
    if (key === "history") await page.getByText("History", { exact: true }).click();
    if (key === "revision") await button("Edit").waitFor();
    if (key === "revision") await page.getByLabel("Revision").fill(revision);
    await button("Bring back …").waitFor();
    await put(cluster, key, "unseen");
    await button("Bring back …").click();
    await button("Save").click();
    await expect.poll(pane).toContain("Nothing was saved");
    expect([await pane(), await textAt(cluster, key)]).toEqual([
      expect.stringContaining("unseen"),
      "unseen",
    ]);
  },
);

inBrowser("a version of a key that was opened in the past shows what it replaces", async () => {
  await put(cluster, "past", "first");
  const revision = await revisionNow();
  await put(cluster, "past", "second");
  await cluster.open(page, "/keys");
  await page.getByLabel("Revision").fill(revision);
  await page.getByRole("treeitem", { name: "past", exact: true }).click();
  await button("Bring back …").click();
  await expect.poll(textOf(".removed")).toContain("second");
  await button("Save").click();
  await expect.poll(pane).toContain("Saved.");
  expect(await textAt(cluster, "past")).toBe("first");
});

inBrowser("a leap of the revision has the list read again, and its field holds it", async () => {
  await openAt("restored-away", "value");
  const row = page.getByRole("treeitem", { name: "restored-away" });
  await Promise.all([row.waitFor(), page.locator(".revision").waitFor()]);
  await remove("restored-away");
  const revision = 3_226_774_731_401;
  await page.route("**/summary", (route) =>
    route.fulfill({ json: { hasLeader: true, revision, alarms: [] } }),
  );
  await page.getByText("as it does in a restore").waitFor();
  await row.waitFor({ state: "detached" });
  await expect.poll(pane).toContain("There is no such key");
  const field = page.getByLabel("Revision");
  await field.fill(`${revision}`);
  expect(await field.evaluate((input) => input.scrollWidth - input.clientWidth)).toBe(0);
});

inBrowser.each([
  [true, null, "Lag unknown. Uploaded by"],
  [false, 0, "No member uploads."],
])(
  "a backup with active=%s and the lag %s is not shown as good",
  async (isActive, lagSeconds, text) => {
    await page.route("**/members", async (route) => {
      const json = await (await route.fetch()).json();
      json.members[0].backup = { isActive, lagSeconds, revision: null, lastError: null };
      await route.fulfill({ json });
    });
    await cluster.open(page, "/cluster");
    await expect.poll(textOf(".backup .bad")).toContain(text);
    await page.unrouteAll({ behavior: "wait" });
  },
);

inBrowser.each([
  [{ lagSeconds: 0, lastError: "access denied" }, "The backup fails on"],
  [{ lagSeconds: 600, lastError: null }, "behind"],
])("a backup with %o gets a banner on other screens", async (backup, text) => {
  await page.route("**/members", async (route) => {
    const json = await (await route.fetch()).json();
    json.members[0].backup = { isActive: true, revision: null, ...backup };
    await route.fulfill({ json });
  });
  await cluster.open(page, "/leases");
  await page.getByRole("alert").getByText(text).waitFor();
  await page.unrouteAll({ behavior: "wait" });
});

inBrowser("a learner that has yet to serve is not said to be down", async () => {
  const learner = { peerURLs: [`http://127.0.0.1:${await reservePort()}`], isLearner: true };
  const { member } = await cluster.call<{ member: { ID: string } }>("cluster/member/add", learner);
  onTestFinished(async () => void (await cluster.call("cluster/member/remove", { ID: member.ID })));
  await cluster.open(page, "/cluster");
  await expect.poll(textOf(".members")).toContain("Not serving yet");
  expect(await textOf(".members")()).not.toMatch(/Does not answer|normal/);
  // A learner that has published its address has served before.
  await page.route("**/members", async (route) => {
    const json = await (await route.fetch()).json();
    for (const one of json.members) one.clientUrls.push("http://127.0.0.1:1");
    await route.fulfill({ json });
  });
  await expect.poll(textOf(".members")).toContain("Does not answer");
  await page.unrouteAll({ behavior: "wait" });
});

inBrowser(
  "a key comes back with its lease, or with a warning that the lease has ended",
  async () => {
    await cluster.call("lease/grant", { ID: "255", TTL: 600 });
    await cluster.call("kv/put", { key: base64("leased"), value: base64("v"), lease: "255" });
    await remove("leased");
    await openAt("leased");
    await button("Bring back …").click();
    await button("Save").click();
    await expect.poll(pane).toMatch(/Lease\s+ff/);
    await cluster.call("lease/revoke", { ID: "255" });
    await button("Refresh").click();
    await button("Bring back …").first().click();
    await expect.poll(pane).toContain("Its lease ff has ended");
  },
);

inBrowser("Refresh reads the open key, its versions and the search results again", async () => {
  await openAt("fresh-1", "a: 1\nb: first\n");
  await page.getByRole("searchbox").fill("resh-");
  await page.getByRole("searchbox").press("Enter");
  await page.getByText("1 found").waitFor();
  await put(cluster, "fresh-1", "a: 1\nb: second\n");
  await put(cluster, "fresh-2", "");
  await button("Refresh").click();
  await expect.poll(pane).toContain("b: second");
  await expect.poll(textOf(".results")).toContain("2 found");
  await page.getByText("History", { exact: true }).click();
  await page.getByText("The key was created").waitFor();
  await put(cluster, "fresh-1", "third");
  await button("Refresh").click();
  await expect.poll(textOf(".versions")).toContain("third");
});

inBrowser("the tree is read again on a return to it", async () => {
  await openAt("before", "");
  await go("Leases");
  await page.getByLabel("Lease id").waitFor();
  await put(cluster, "after", "");
  await go("Keys");
  await expect.poll(textOf(".tree")).toContain("after");
});

inBrowser.each(["Edit", "Delete …", "Refresh"])('"Saved." goes with %s', async (next) => {
  await openAt("saved", "first");
  await button("Edit").click();
  await button("Save").click();
  await page.getByText("Saved.").waitFor();
  await button(next).click();
  await expect.poll(pane).not.toContain("Saved.");
});

inBrowser("a key that is created while a revision is set is shown", async () => {
  await openAt("past", "first");
  await page.getByLabel("Revision").fill(await revisionNow());
  await button("New key").click();
  await editor().fill("present");
  await page.getByRole("textbox", { name: "Key", exact: true }).fill("created");
  await button("Save").click();
  await page.getByRole("heading", { name: "created" }).waitFor();
  await expect.poll(pane).toContain("present");
});

inBrowser("what is no revision shows no data", async () => {
  await openAt("typo", "newest value");
  await page.getByLabel("Revision").fill("5x");
  await expect.poll(textOf("main")).toContain('"5x" is not a revision');
  expect(await pane()).not.toContain("newest value");
  expect(await page.getByRole("treeitem").count()).toBe(0);
});

inBrowser("Live's field, address and lines name the same prefix", async () => {
  const field = page.getByLabel("Keys that begin with");
  const keys = () => page.locator(".feed .feed-key").allInnerTexts();
  const change = async () => {
    await page.getByText("Watching from revision").first().waitFor();
    for (const key of ["one", "two"]) await put(cluster, key, "");
  };
  await cluster.open(page, "/live/one");
  await change();
  await expect.poll(keys).toEqual(["one"]);
  await field.fill("two");
  await cluster.open(page, "/keys/two");
  await go("Watch");
  await expect.poll(keys).toEqual([]);
  await change();
  await expect.poll(keys).toEqual(["two"]);
  await field.fill("on");
  await button("Restart watch").click();
  await go("Leases");
  await go("Live");
  expect([await field.inputValue(), new URL(page.url()).hash]).toEqual(["on", "#/live/on"]);
});

inBrowser("Live says that a watch has ended for lack of permission", async () => {
  const responses = [
    { created: true, header: { revision: "1" } },
    { canceled: true, cancel_reason: "etcdserver: permission denied" },
  ];
  const body = responses.map((result) => JSON.stringify({ result })).join("\n");
  await page.route("**/v3/watch", (route) => route.fulfill({ body }));
  await cluster.open(page, "/live");
  await expect.poll(textOf(".live")).toContain("This user may not read these keys");
  expect(await textOf(".live")()).not.toMatch(/Changes appear here|changes\/s/);
});

inBrowser("the console follows the leader, and warns of a frozen or lone member", async () => {
  // A transfer of the leadership is given up after one election timeout.
  const args = [STEADY_LEADER];
  const two = await TestCluster.start({ programs: ["memory", "memory"].map(kvorumOn), args });
  onTestFinished(() => two.stop("SIGKILL"));
  await two.leader();
  await useOwnTab();
  await page.clock.install();
  await page.goto(`${two.at(0).clientUrl}/ui/#/cluster`);
  const claims = page.getByRole("article").filter({ hasText: "Leads the cluster now" });
  for (let i = 0; i < 2; i++) {
    const follower = page.getByRole("article").filter({ has: button("Make leader") });
    const name = await follower.getAttribute("aria-label");
    await button("Make leader").click();
    await page.getByRole("article", { name: name! }).getByText("Leader", { exact: true }).waitFor();
    await expect.poll(() => claims.getByRole("heading").allInnerTexts()).toEqual([name]);
  }
  two.at(0).signal("SIGSTOP");
  const later = async () => {
    await page.clock.fastForward(30_000);
    return textOf("body")();
  };
  await expect.poll(later).toContain("No answer came in time");
  expect(await textOf(".members")()).not.toMatch(/Healthy|Lead/);
  await go("Live");
  await expect.poll(textOf("body")).toContain("Not current");
  two.at(0).signal("SIGCONT");
  await go("Cluster");
  await expect.poll(textOf(".members")).toContain("Healthy");
  await expect.poll(textOf("body")).not.toContain("Not current");
  await go("Live");
  await two.at(1).stop("SIGKILL");
  await expect.poll(textOf("body")).toContain("The member that answers has no leader");
});

inBrowser("Users shows that somebody else has turned authentication on", async () => {
  const own = await startEngines(["memory"]);
  onTestFinished(() => own.stop());
  await own.call("auth/user/add", { name: "root", password: "r" });
  await own.call("auth/role/add", { name: "root" });
  await own.call("auth/user/grant", { user: "root", role: "root" });
  await useOwnTab();
  await own.open(page, "/users");
  await page.getByText("Authentication is off").waitFor();
  await go("Revert");
  await page.getByText("Revert a folder").waitFor();
  await own.call("auth/enable", {});
  await go("Users");
  await expect.poll(textOf(".users")).toContain("Authentication is on");
});
