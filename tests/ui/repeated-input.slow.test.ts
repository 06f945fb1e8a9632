import type { Locator } from "playwright-core";
import { expect } from "vitest";
import { testUnless } from "../support/skip.ts";
import { put, textAt } from "./console-clusters.ts";
import {
  button,
  cluster,
  editor,
  hold,
  nextFrame,
  openAt,
  page,
  paneText,
  row,
  setUpConsole,
  type,
} from "./console-tab.ts";
import { noBrowser } from "./support.ts";

/** A double click or a repeated key does one thing, and confirms nothing. */

const inBrowser = testUnless(noBrowser);
setUpConsole();

inBrowser.each(["slow", "quick"])(
  "a double click adds a user once, if that is %s",
  async (name) => {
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
  await clickAgain(button("Keep editing"), button("Discard …"));
  expect(await button("Really discard your text").count()).toBe(0);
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
  await cluster.open(page, "/users");
  await page.getByText("twice").last().waitFor();
  await stopTime();
  await button("Delete …").last().press("Enter");
  await page.keyboard.press("Enter");
  await nextFrame();
  expect(await button("Really delete twice").count()).toBe(1);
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
