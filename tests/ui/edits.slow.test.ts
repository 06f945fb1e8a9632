import type { Browser, Locator, Page, Route } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { testUnless } from "../support/skip.ts";
import { base64, type ConsoleCluster, put, startEngines, textAt } from "./console-clusters.ts";
import { launchBrowser, noBrowser } from "./support.ts";

/** What is typed, and the focus, while responses are slow or lost and the user goes on. */

const inBrowser = testUnless(noBrowser);
let browser: Browser;
let cluster: ConsoleCluster;
let page: Page;

beforeAll(async () => {
  if (noBrowser !== undefined) return;
  [browser, cluster] = await Promise.all([launchBrowser(), startEngines(["lmdb"])]);
  await put(cluster, "other", "another value");
});
afterEach(() => page?.close());
afterAll(async () => {
  await Promise.all([browser?.close(), cluster?.stop()]);
});

const row = (name: string) => page.getByRole("treeitem", { name, exact: true });
const button = (name: string) => page.getByRole("button", { name, exact: true });
const editor = () => page.getByRole("textbox", { name: "Value" });
const keyField = () => page.getByRole("textbox", { name: "Key", exact: true });
const paneText = () => page.locator(".pane").innerText();

/** By then effects have run, and the browser has taken the focus from what is disabled. */
const nextFrame = () =>
  page.evaluate("new Promise((go) => requestAnimationFrame(() => setTimeout(go)))");

/** The browser begins to intercept calls a moment after the first route is set, so one is early. */
async function newTab(): Promise<void> {
  page = await browser.newPage();
  await page.route("**/v3/**", (route) => route.fallback());
}

/** Opens a new tab at a key whose value is "first". */
async function openAt(key: string): Promise<void> {
  await put(cluster, key, "first");
  await newTab();
  await cluster.open(page, `/keys/${key}`);
  await Promise.all([button("Edit").waitFor(), row(key).waitFor()]);
}

async function type(text: string): Promise<void> {
  await editor().focus();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(text);
}

/** Holds the console's calls of `path` back. The result lets them pass, or fail. */
async function hold(path: string): Promise<(how?: "continue" | "abort") => void> {
  let release: (how: "continue" | "abort") => void;
  const released = new Promise<"continue" | "abort">((resolve) => {
    release = resolve;
  });
  await page.route(`**/v3/${path}`, async (route) => route[await released]());
  return (how = "continue") => release(how);
}

inBrowser("a delete that is under way says so, and can't be called off", async () => {
  await openAt("slow-delete");
  await button("Delete …").click();
  const release = await hold("kv/txn");
  await button("Delete").click();
  await expect.poll(paneText).toContain("Deleting …");
  expect(await button("Deleting …").isDisabled()).toBe(true);
  expect(await button("Keep it").isDisabled()).toBe(true);
  release();
  await expect.poll(paneText).toContain("There is no such key");
});

inBrowser("a delete leaves the draft that was begun meanwhile", async () => {
  await openAt("deleted");
  await button("Delete …").click();
  const release = await hold("kv/txn");
  await button("Delete").click();
  await button("Edit").click();
  await type("mine");
  release();
  await page.getByText("Deleted.").waitFor();
  expect(await editor().allInnerTexts()).toEqual(["mine"]);
  expect(await textAt(cluster, "deleted")).toBeUndefined();
});

inBrowser("a delete of a user says that it is under way", async () => {
  await cluster.call("auth/user/add", { name: "ana", password: "a" });
  await newTab();
  await cluster.open(page, "/users");
  const release = await hold("auth/user/delete");
  await button("Delete …").click();
  await button("Really delete ana").click();
  await expect.poll(() => button("Working …").count()).toBe(1);
  expect(await button("Working …").isDisabled()).toBe(true);
  release();
  await button("Working …").waitFor({ state: "detached" });
});

inBrowser.each(["slow", "quick"])(
  "a double click adds a user once, if that is %s",
  async (name) => {
    await newTab();
    await cluster.open(page, "/users");
    await page.getByLabel("New user").fill(name);
    await page.getByRole("textbox", { name: "Password" }).fill("secret");
    await page.evaluate('addEventListener("invalid", () => { window.wasInvalid = true; }, true)');
    const urls: string[] = [];
    page.on("request", (request) => urls.push(request.url()));
    const release = await hold("auth/user/add");
    const added = page.getByText(name, { exact: true });
    await button("Add user").click();
    if (name === "quick") release();
    if (name === "quick") await added.waitFor();
    await button("Add user").hover();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    if (name === "slow") await page.getByLabel("New user").press("Enter");
    release();
    await added.waitFor();
    const calls = urls.filter((url) => url.endsWith("user/add")).length;
    expect([calls, await page.evaluate("window.wasInvalid")]).toEqual([1, undefined]);
  },
);

inBrowser("the list keeps its place during a visit to another screen", async () => {
  for (let i = 100; i < 160; i++) await put(cluster, `place-${i}`, "");
  await newTab();
  await cluster.open(page, "/keys");
  await row("place-155").click();
  await nextFrame();
  const scrollTop = () => page.evaluate('document.querySelector(".tree").scrollTop');
  const before = await scrollTop();
  expect(before).toBeGreaterThan(0);
  for (const name of ["Leases", "Keys"]) {
    await page.getByRole("link", { name, exact: true }).click();
    await expect.poll(() => page.title()).toContain(name);
  }
  await page.locator('.tree[aria-busy="false"]').waitFor();
  expect([await scrollTop(), await row("place-155").getAttribute("tabindex")]).toEqual([
    before,
    "0",
  ]);
  await cluster.call("kv/deleterange", { key: base64("place-"), range_end: base64("place.") });
});

inBrowser("bringing back a version asks before it replaces a changed draft", async () => {
  await openAt("brought");
  const { header } = await cluster.call<{ header: { revision: string } }>("maintenance/status", {});
  await button("Edit").click();
  await type("mine");
  const bringBack = async () => {
    await page.getByLabel("Revision").fill(header.revision);
    await button("Bring back …").click();
    await expect.poll(paneText).toContain("You have an unsaved change");
  };
  await bringBack();
  await button("Keep mine").click();
  await page.getByLabel("Revision").fill("");
  expect(await editor().innerText()).toBe("mine");
  await bringBack();
  await button("Replace mine").click();
  expect(await editor().innerText()).toBe("first");
});

inBrowser("a slow save shows its value to who has left and come back", async () => {
  await openAt("away");
  await button("Edit").click();
  await type("second");
  const release = await hold("kv/txn");
  await button("Save").click();
  await row("other").click();
  await page.getByText("another value").waitFor();
  const read = page.waitForResponse("**/v3/kv/range");
  await page.goBack();
  await read;
  await editor().waitFor();
  release();
  await expect.poll(() => page.locator(".value").innerText()).toContain("second");
});

inBrowser("a slow read after a save does not offer the old value", async () => {
  await openAt("stale");
  await button("Edit").click();
  await type("second");
  const releaseWrite = await hold("kv/txn");
  const written = page.waitForRequest("**/v3/kv/txn");
  await button("Save").click();
  await written;
  const release = await hold("kv/range");
  releaseWrite();
  await page.getByText("Saved.").waitFor();
  expect(await paneText()).not.toContain("first");
  release();
  await button("Edit").click();
  expect(await editor().innerText()).toBe("second");
});

inBrowser("a slow response to an older request leaves the newer one alone", async () => {
  await openAt("asked");
  const { header } = await cluster.call<{ header: { revision: string } }>("maintenance/status", {});
  await put(cluster, "asked", "second");
  await page.route("**/v3/kv/range", (route) => route.abort(), { times: 1 });
  await page.getByLabel("Revision").fill(header.revision);
  await button("Try again").waitFor();
  const held: Route[] = [];
  await page.route("**/v3/kv/range", (route) => void held.push(route), { times: 1 });
  await button("Try again").click();
  await expect.poll(() => held.length).toBe(1);
  await page.getByLabel("Revision").fill("");
  await page.locator(".value").getByText("second").waitFor();
  await held[0]!.continue();
  // There is no response to a call that the console has given up.
  await (await held[0]!.request().response())?.finished();
  await button("Edit").click();
  expect(await editor().innerText()).toBe("second");
});

inBrowser("the tree leaves the focus in the search field", async () => {
  await openAt("searched");
  await row("other").click();
  // As by a click on a blank spot: the tree can't tell where the focus went.
  await row("other").blur();
  await page.keyboard.press("/");
  await page.keyboard.type("sea");
  await row("other").waitFor({ state: "detached" });
  await nextFrame();
  await page.keyboard.type("rch");
  expect(await page.getByRole("searchbox").inputValue()).toBe("search");
});

inBrowser("a new key can be selected but not changed while it is saved", async () => {
  await openAt("beside");
  await button("New key").click();
  await editor().waitFor();
  await keyField().fill("frozen");
  await type("precious");
  const release = await hold("kv/txn");
  await page.keyboard.press("Control+Enter");
  await page.getByText("Saving …").waitFor();
  await page.keyboard.type("more");
  await page.locator(".cm-line").click({ clickCount: 3, force: true });
  expect(await page.evaluate("getSelection().toString().trim()")).toBe("precious");
  expect(await keyField().isEditable()).toBe(false);
  expect(await page.getByLabel("Expires after").isEditable()).toBe(false);
  release("abort");
  await page.getByRole("alert").waitFor();
  await page.keyboard.press("End");
  await page.keyboard.type("!");
  expect(await editor().innerText()).toBe("precious!");
});

inBrowser(
  "the form of a new key gives way to the tree and to Back, and keeps its text",
  async () => {
    await openAt("here");
    await button("New key").click();
    await type("mine");
    const ways = [
      { go: () => row("here").click(), shown: "first" },
      { go: () => row("other").click(), shown: "another value" },
      { go: () => page.goBack(), shown: "first" },
    ];
    for (const { go, shown } of ways) {
      await go();
      await expect.poll(paneText).toContain(shown);
      await button("New key").click();
      expect(await editor().innerText()).toBe("mine");
    }
    await cluster.open(page, "/keys/missing");
    await button("Resume editing your new key").click();
    expect(await editor().innerText()).toBe("mine");
  },
);

inBrowser("the form of a new key, saved after one has left it, leads nowhere", async () => {
  await openAt("left");
  await button("New key").click();
  await type("mine");
  await keyField().fill("late");
  const release = await hold("kv/txn");
  await button("Save").click();
  await row("other").click();
  await expect.poll(paneText).toContain("another value");
  release();
  await row("late").waitFor();
  expect(page.url()).toMatch(/other$/);
});

const isFocusInPane = async () => (await page.locator(".pane:focus-within").count()) === 1;

inBrowser("the focus stays in the pane through a conflict and a save", async () => {
  await openAt("focused");
  await button("Edit").click();
  await type("mine");
  await put(cluster, "focused", "theirs");
  await page.keyboard.press("Control+Enter");
  await button("Overwrite with mine").waitFor();
  expect(await isFocusInPane()).toBe(true);
  await button("Overwrite with mine").press("Enter");
  await button("Edit").waitFor();
  expect(await isFocusInPane()).toBe(true);
});

inBrowser(
  "the focus stays in the pane through a failed save, a new key and its delete",
  async () => {
    await openAt("near");
    await button("New key").click();
    await type("mine");
    await keyField().fill("made");
    const release = await hold("kv/txn");
    await button("Save").press("Enter");
    await button("Saving …").waitFor();
    await nextFrame();
    release("abort");
    await page.getByRole("alert").waitFor();
    expect(await isFocusInPane()).toBe(true);
    await page.unroute("**/v3/kv/txn");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "made" }).waitFor();
    expect(await isFocusInPane()).toBe(true);
    await button("Delete …").click();
    await button("Delete").press("Enter");
    await page.getByText("There is no such key").waitFor();
    expect(await isFocusInPane()).toBe(true);
  },
);

const hasFocus = async (target: Locator) => (await target.and(page.locator(":focus")).count()) > 0;

inBrowser("search results are one tab stop, which the arrow keys move", async () => {
  for (const name of ["hit-1", "hit-2"]) await put(cluster, name, "");
  await openAt("hit-3");
  await page.getByRole("searchbox").fill("it-");
  await page.keyboard.press("Enter");
  await page.getByText("3 found").waitFor();
  const hit = (name: string) => page.getByRole("link", { name });
  await hit("hit-1").focus();
  await page.keyboard.press("Tab");
  expect(await isFocusInPane()).toBe(true);
  await hit("hit-1").focus();
  for (const key of ["ArrowDown", "Enter"]) await page.keyboard.press(key);
  await page.getByRole("heading", { name: "hit-2" }).waitFor();
  expect(await page.locator(".results").innerText()).toContain("case-sensitive");
});

inBrowser("a new key begins with its name", async () => {
  await openAt("named");
  await button("New key").click();
  await editor().waitFor();
  await page.keyboard.type("typed");
  expect(await keyField().inputValue()).toBe("typed");
});

inBrowser("Escape closes the question before the delete of a key", async () => {
  await openAt("kept");
  await button("Delete …").press("Enter");
  await page.getByRole("alertdialog").waitFor();
  await page.keyboard.press("Escape");
  await expect.poll(paneText).not.toContain("Delete this key?");
  expect(await hasFocus(button("Delete …"))).toBe(true);
});

inBrowser("Escape closes the question before the delete of a role", async () => {
  await cluster.call("auth/role/add", { name: "kept" });
  await newTab();
  await cluster.open(page, "/users");
  await button("Delete …").last().press("Enter");
  await button("Really delete kept").press("Escape");
  await expect.poll(() => button("Really delete kept").count()).toBe(0);
});

/** Gives `next` the place of `first`, which is where a repeated click lands. */
async function clickAgain(first: Locator, next: Locator): Promise<void> {
  const { x, y, width, height } = (await first.boundingBox())!;
  await page.mouse.click(x + width / 2, y + height / 2);
  await next.evaluate(
    (element, box) => Object.assign(element.style, { position: "fixed", zIndex: "9", ...box }),
    { left: `${x}px`, top: `${y}px`, width: `${width}px`, height: `${height}px` },
  );
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await nextFrame();
}

/** Stops the page's clock, so that however busy the machine is, every repetition is a quick one. */
const stopTime = () =>
  page.evaluate(`performance.now = () => 1;
    Object.defineProperty(Event.prototype, "timeStamp", { get: () => 1, configurable: true });`);

inBrowser("a double click responds to no question that its first click has raised", async () => {
  await openAt("clicked");
  await button("Edit").click();
  await type("mine");
  await put(cluster, "clicked", "theirs");
  await stopTime();
  await clickAgain(button("Save"), button("Overwrite with mine"));
  expect(await paneText()).toContain("Somebody changed this key");
  await button("Overwrite with mine").evaluate((element) => element.removeAttribute("style"));
  await clickAgain(button("Keep editing"), button("Discard"));
  expect(await editor().allInnerTexts()).toEqual(["mine"]);
  expect(await textAt(cluster, "clicked")).toBe("theirs");
});

inBrowser("Enter responds to a new question only after a pause, and never while held", async () => {
  await openAt("entered");
  await button("Delete …").click();
  await put(cluster, "entered", "theirs");
  await stopTime();
  await button("Delete").press("Enter");
  await button("Delete anyway").waitFor();
  const passTime = (ms: number) =>
    page.evaluate(`Object.defineProperty(Event.prototype, "timeStamp", { get: () => ${ms} })`);
  await page.keyboard.down("Enter");
  await passTime(1_000);
  await page.keyboard.down("Enter");
  await page.keyboard.up("Enter");
  await nextFrame();
  expect(await button("Delete anyway").count()).toBe(1);
  expect(await textAt(cluster, "entered")).toBe("theirs");
  await passTime(2_000);
  await page.keyboard.press("Enter");
  await page.getByText("Deleted.").waitFor();
});

inBrowser("Enter twice does not confirm the delete of a role", async () => {
  await cluster.call("auth/role/add", { name: "twice" });
  await newTab();
  await cluster.open(page, "/users");
  await page.getByText("twice").last().waitFor();
  await stopTime();
  await button("Delete …").last().press("Enter");
  await page.keyboard.press("Enter");
  await nextFrame();
  expect(await button("Really delete twice").count()).toBe(1);
});

inBrowser("a conflict and the form both show a lease that the key has got meanwhile", async () => {
  await openAt("leased");
  await button("Edit").click();
  await type("mine");
  await cluster.call("lease/grant", { ID: 0xabc, TTL: 600 });
  await cluster.call("kv/put", { key: base64("leased"), lease: 0xabc });
  await button("Save").click();
  await expect.poll(paneText).toMatch(/has the lease 0*abc. If you overwrite it, it keeps/);
  await button("Keep editing").press("Enter");
  await expect.poll(paneText).toMatch(/keeps its lease 0*abc/);
});

const marks = () => page.locator(":has(> .unsaved)").allInnerTexts();
const go = (name: string) => page.getByRole("link", { name, exact: true }).click();

inBrowser("an unsaved edit is marked wherever its key or its folder is listed", async () => {
  await put(cluster, "marked/key", "first");
  await newTab();
  await cluster.open(page, "/keys/marked/key");
  await button("Edit").click();
  await editor().waitFor();
  expect(await marks()).toEqual([]);
  await type("mine");
  await row("other").click();
  const marked = (...names: string[]) => names.map((name) => expect.stringContaining(name));
  await expect.poll(marks).toEqual(marked("Keys", "marked/", "key"));
  await page.getByRole("searchbox").fill("arked");
  await page.keyboard.press("Enter");
  await expect.poll(marks).toEqual(marked("Keys", "marked/key"));
  await go("marked/key");
  await button("Save").click();
  await expect.poll(marks).toEqual([]);
  await button("New key").click();
  await keyField().fill("only a name");
  await expect.poll(marks).toEqual(marked("Keys", "New key"));
});

inBrowser("a conflict is reported to who has opened the next key", async () => {
  await openAt("raced");
  await button("Edit").click();
  await type("mine");
  await put(cluster, "raced", "theirs");
  const release = await hold("kv/txn");
  await button("Save").click();
  await row("other").click();
  await page.getByText("another value").waitFor();
  release();
  await expect
    .poll(() => page.getByRole("alert").allInnerTexts())
    .toEqual([expect.stringMatching(/Save failed.*raced/)]);
  await page.getByRole("alert").getByRole("button").click();
  await button("Overwrite with mine").click();
  await page.getByText("Saved.", { exact: true }).waitFor();
  expect(await page.getByRole("alert").count()).toBe(0);
});

inBrowser("a new key's failed save is reported on another screen, and leads back", async () => {
  await openAt("before");
  await button("New key").click();
  await type("mine");
  await keyField().fill("<b>lost</b>");
  const release = await hold("kv/txn");
  await button("Save").click();
  await go("Leases");
  await page.locator(".pane").waitFor({ state: "detached" });
  release("abort");
  await expect
    .poll(() => page.getByRole("alert").allInnerTexts())
    .toEqual([expect.stringContaining("<b>lost</b>")]);
  await page.getByRole("alert").getByRole("button").click();
  expect(await editor().innerText()).toBe("mine");
});

inBrowser("a failed delete is reported to who has opened the next key", async () => {
  await openAt("stays");
  await button("Delete …").click();
  const release = await hold("kv/txn");
  const sent = page.waitForRequest((request) => /delete_range/.test(request.postData() ?? ""));
  await button("Delete").click();
  await sent;
  await put(cluster, "stays", "theirs");
  await row("other").click();
  await page.getByText("another value").waitFor();
  release();
  await expect
    .poll(() => page.getByRole("alert").allInnerTexts())
    .toEqual([expect.stringMatching(/Delete failed.*stays/)]);
  await button("Dismiss").click();
  await page.getByRole("alert").waitFor({ state: "detached" });
});

inBrowser("a save from search results keeps their pages and their scroll position", async () => {
  for (let first = 100; first < 400; first += 100) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      request_put: { key: base64(`pages/${first + i}`) },
    }));
    await cluster.call("kv/txn", { success });
  }
  await openAt("paged");
  await page.getByRole("searchbox").fill("ages/");
  await page.keyboard.press("Enter");
  await page.getByText("200 found").waitFor();
  await button("Search further").click();
  await go("pages/350");
  await page.getByRole("heading", { name: "pages/350" }).waitFor();
  await button("Edit").click();
  await type("mine");
  const scrollTop = () => page.locator(".results").evaluate((list) => list.scrollTop);
  const before = await scrollTop();
  await put(cluster, "pages/400", "");
  await button("Save").click();
  await expect.poll(() => page.locator(".results header").innerText()).toContain("301 found");
  expect(await scrollTop()).toBe(before);
});

inBrowser.each(["Enter", "Space"])("a second %s types nothing into an editor", async (key) => {
  await openAt(`twice-${key}`);
  await stopTime();
  const pressTwice = async (target: Locator) => {
    await target.press(key);
    await editor().waitFor();
    await page.keyboard.press(key);
    await nextFrame();
  };
  const lines = () => page.locator(".cm-line").allTextContents();
  await pressTwice(button("Edit"));
  expect(await lines()).toEqual(["first"]);
  await type("mine");
  await row(`twice-${key}`).click();
  await cluster.open(page, "/keys/other");
  await page.getByText("another value").waitFor();
  await pressTwice(row(`twice-${key}`));
  expect(await lines()).toEqual(["mine"]);
  await put(cluster, `twice-${key}`, "theirs");
  await button("Save").click();
  await button("Overwrite with mine").waitFor();
  const release = await hold("kv/txn");
  await pressTwice(button("Overwrite with mine"));
  expect(await lines()).toEqual(["mine"]);
  release();
  await button("Edit").click();
  await editor().waitFor();
  for (let i = 0; i < 2; i++) await page.keyboard.press(key);
  expect(await lines()).toEqual(key === "Enter" ? ["", "", "mine"] : ["  mine"]);
});

inBrowser("in a narrow window, the focus goes back from the pane to the key", async () => {
  await openAt("narrow");
  await page.setViewportSize({ width: 400, height: 700 });
  await button("‹ Keys").press("Enter");
  await expect.poll(() => hasFocus(row("narrow"))).toBe(true);
  await page.getByRole("searchbox").fill("arrow");
  await page.keyboard.press("Enter");
  await go("narrow");
  await button("Edit").focus();
  await page.goBack();
  await expect.poll(() => hasFocus(page.getByRole("link", { name: "narrow" }))).toBe(true);
});

inBrowser("Revert names the first revision that works", async () => {
  await openAt("compacted");
  const { header } = await cluster.call<{ header: { revision: string } }>("maintenance/status", {});
  await put(cluster, "compacted", "second");
  await cluster.call("kv/compaction", { revision: header.revision });
  await cluster.open(page, "/revert/compacted");
  const plan = async (target: string) => {
    await page.getByLabel("To revision or time").fill(target);
    await button("Show the plan").click();
  };
  const first = Number(header.revision).toLocaleString("en-US");
  for (const target of ["1", "2001-01-01 00:00"]) {
    await plan(target);
    await expect.poll(() => page.getByRole("alert").innerText()).toContain(`works is ${first}.`);
  }
  await plan(first);
  await button("Revert 1 key …").waitFor();
});
