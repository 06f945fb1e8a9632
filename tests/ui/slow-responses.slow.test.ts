import type { Route } from "playwright-core";
import { expect } from "vitest";
import { testUnless } from "../support/skip.ts";
import { put, textAt } from "./console-clusters.ts";
import {
  button,
  cluster,
  editor,
  go,
  hold,
  keyField,
  openAt,
  page,
  paneText,
  row,
  setUpConsole,
  type,
} from "./console-tab.ts";
import { noBrowser } from "./support.ts";

/** What the console shows and keeps while responses are slow or lost, and the user goes on. */

const inBrowser = testUnless(noBrowser);
setUpConsole();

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
  await cluster.open(page, "/users");
  const release = await hold("auth/user/delete");
  await button("Delete …").click();
  await button("Really delete ana").click();
  await expect.poll(() => button("Working …").count()).toBe(1);
  expect(await button("Working …").isDisabled()).toBe(true);
  release();
  await button("Working …").waitFor({ state: "detached" });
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
