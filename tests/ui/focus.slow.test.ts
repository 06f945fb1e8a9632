import type { Locator } from "playwright-core";
import { expect } from "vitest";
import { testUnless } from "../support/skip.ts";
import { base64, put } from "./console-clusters.ts";
import {
  button,
  cluster,
  editor,
  go,
  hold,
  keyField,
  nextFrame,
  openAt,
  page,
  paneText,
  row,
  setUpConsole,
  type,
} from "./console-tab.ts";
import { noBrowser } from "./support.ts";

/** Where the focus and the scroll position are after each step. */

const inBrowser = testUnless(noBrowser);
setUpConsole();

inBrowser("the list keeps its place during a visit to another screen", async () => {
  for (let i = 100; i < 160; i++) await put(cluster, `place-${i}`, "");
  await cluster.open(page, "/keys");
  await row("place-155").click();
  await nextFrame();
  const scrollTop = () => page.evaluate('document.querySelector(".tree").scrollTop');
  expect(await scrollTop()).toBeGreaterThan(0);
  const top = async () => (await row("place-155").boundingBox())!.y;
  const before = await top();
  for (const name of ["Leases", "Keys"]) {
    await page.getByRole("link", { name, exact: true }).click();
    await expect.poll(() => page.title()).toContain(name);
  }
  await page.locator('.tree[aria-busy="false"]').waitFor();
  await nextFrame();
  expect([await top(), await row("place-155").getAttribute("tabindex")]).toEqual([before, "0"]);
  expect(await paneText()).toContain("place-155");
  await cluster.call("kv/deleterange", { key: base64("place-"), range_end: base64("place.") });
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
  await cluster.open(page, "/users");
  await button("Delete …").last().press("Enter");
  await button("Really delete kept").press("Escape");
  await expect.poll(() => button("Really delete kept").count()).toBe(0);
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
