import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished } from "vitest";
import { startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import { launchBrowser, noBrowser } from "./support.ts";

/** Runs in the page. */
function watchAt(host: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = new WebSocket(`ws://${host}/v3/watch`);
    socket.onopen = () => socket.send('{"create_request":{"key":"YQ=="}}');
    socket.onmessage = ({ data }) => resolve(JSON.parse(data).result.created ? "watching" : data);
    socket.onerror = () => resolve("refused");
  });
}

testUnless(noBrowser)("only a page of the member opens a WebSocket to it", async () => {
  const [browser, member] = await Promise.all([
    launchBrowser(["evil.example"]),
    startKvorum("memory"),
  ]);
  const site = createServer((_, response) => response.end("another site"));
  onTestFinished(async () => {
    site.close();
    await Promise.all([browser.close(), member.stop()]);
  });
  await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
  const page = await browser.newPage();
  const from = async (url: string, host: string) => {
    await page.goto(url);
    return page.evaluate(watchAt, host);
  };
  const { port } = site.address() as AddressInfo;
  expect(await from(`http://${member.endpoint}/version`, member.endpoint)).toBe("watching");
  expect(await from(`http://127.0.0.1:${port}/`, member.endpoint)).toBe("refused");
  // DNS rebinding: the page has the origin of the member under a foreign name.
  const rebound = member.endpoint.replace("127.0.0.1", "evil.example");
  expect(await from(`http://${rebound}/version`, rebound)).toBe("refused");
});
