import { expect } from "vitest";
import { testUnless } from "../support/skip.ts";
import { base64, put } from "./console-clusters.ts";
import {
  button,
  cluster,
  editor,
  go,
  keyField,
  openAt,
  page,
  paneText,
  row,
  setUpConsole,
  type,
} from "./console-tab.ts";
import { noBrowser } from "./support.ts";

/** What becomes of an unsaved edit, and of the way back to an earlier version. */

const inBrowser = testUnless(noBrowser);
setUpConsole();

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

inBrowser("an unsaved edit is marked wherever its key or its folder is listed", async () => {
  await put(cluster, "marked/key", "first");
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
