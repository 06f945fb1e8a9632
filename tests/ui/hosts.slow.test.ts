import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished } from "vitest";
import { findEtcd, type ServerProcess, startEtcd, startKvorum } from "../support/processes.ts";
import type { ServedConsole } from "../support/served-console.ts";
import { testUnless } from "../support/skip.ts";
import { complaintsOf, launchBrowser, noBrowser, serveConsole } from "./support.ts";

/**
 * The console at a member and by `kvorumctl ui`, in a real browser, beside pages of other sites.
 */

const etcd = findEtcd();
const inBrowser = testUnless(noBrowser);
const besideEtcd = testUnless(noBrowser ?? (etcd === undefined ? "no etcd" : undefined));

let browser: Browser;
let member: ServerProcess;
let served: ServedConsole;
let site: Server;
let siteUrl: string;

beforeAll(async () => {
  if (noBrowser !== undefined) return;
  [browser, member] = await Promise.all([launchBrowser(["evil.example"]), startKvorum("memory")]);
  served = await serveConsole(member.endpoint);
  site = createServer((_, response) => {
    response.writeHead(200, { "Content-Type": "text/html" });
    response.end("<!doctype html><title>another site</title>");
  });
  await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
  siteUrl = `http://127.0.0.1:${(site.address() as AddressInfo).port}/`;
});
afterAll(async () => {
  site?.close();
  await Promise.all([browser?.close(), served?.stop(), member?.stop()]);
});

const SHOWN = "#page > *";

describe("the console", () => {
  inBrowser("comes up at a member", async () => {
    const page = await browser.newPage();
    const complaints = complaintsOf(page);
    await page.goto(`http://${member.endpoint}/ui/`);
    await page.waitForSelector(SHOWN);
    expect(complaints).toEqual([]);
    await page.close();
  });

  inBrowser("comes up by an address that works once, and leaves no key behind", async () => {
    const context = await browser.newContext();
    const page = await context.newPage();
    const complaints = complaintsOf(page);
    const address = served.address();
    const [folder = "", key = ""] = address.split("#");
    await page.goto(address);
    await page.waitForSelector(SHOWN);
    expect(page.url()).toMatch(`${folder}ui/`);
    expect(page.url()).not.toContain(key);
    await page.reload();
    await page.waitForSelector(SHOWN);
    expect(complaints).toEqual([]);
    expect(served.address()).not.toBe(address);

    const other = await (await browser.newContext()).newPage();
    await other.goto(address);
    await other.waitForSelector("text=used already");
    expect((await other.goto(`${folder}ui/`))?.status()).toBe(401);
    await Promise.all([context.close(), other.context().close()]);
  });

  besideEtcd("comes up for a real etcd", async () => {
    const real = await startEtcd(etcd!);
    onTestFinished(() => real.stop());
    const page = await browser.newPage();
    const complaints = complaintsOf(page);
    const forEtcd = await serveConsole(real.endpoint);
    onTestFinished(async () => {
      await forEtcd.stop();
    });
    await page.goto(forEtcd.address());
    await page.waitForSelector(SHOWN);
    const members = await page.evaluate(async () => (await fetch("api/members")).json());
    expect(members).toMatchObject({ members: [{ engine: "bbolt", isHealthy: true }] });
    expect(complaints).toEqual([]);
    await page.close();
    expect(await forEtcd.stop()).toBe(0);
  });
});

/** Runs in a page of another site. @returns what it could read */
async function attack(base: string): Promise<readonly string[]> {
  const put = '{"key": "ZXZpbA==", "value": "ZXZpbA=="}';
  const all = '{"key": "AA==", "range_end": "AA=="}';
  const json = { "Content-Type": "application/json" };
  const tries: readonly (readonly [path: string, init: RequestInit])[] = [
    ["v3/kv/put", { method: "POST", body: put, mode: "no-cors" }],
    ["v3/kv/put", { method: "POST", body: put, headers: json }],
    ["v3/kv/range", { method: "POST", body: all }],
    ["ui/api/members", {}],
    ["metrics", {}],
  ];
  const read: string[] = [];
  for (const [path, init] of tries) {
    // With the cookies that the browser has for that address, and without.
    for (const credentials of ["include", "omit"] as const) {
      const text = await fetch(base + path, { ...init, credentials }).then(
        (response) => response.text(),
        () => "",
      );
      if (text !== "") read.push(`${path}: ${text.slice(0, 80)}`);
    }
  }
  return read;
}

describe("another site's page", () => {
  const evilKey = async () => {
    const body = JSON.stringify({ key: "ZXZpbA==" });
    const response = await fetch(`http://${member.endpoint}/v3/kv/range`, { method: "POST", body });
    return (await response.json()) as { kvs?: unknown };
  };

  inBrowser("reads and writes nothing at a member", async () => {
    const page = await browser.newPage();
    await page.goto(siteUrl);
    expect(await page.evaluate(attack, `http://${member.endpoint}/`)).toEqual([]);
    expect((await evilKey()).kvs).toBeUndefined();
    await page.close();
  });

  inBrowser(
    "reads and writes nothing by kvorumctl ui, in the browser that has it open",
    async () => {
      const context = await browser.newContext();
      const page = await context.newPage();
      const [folder = ""] = served.address().split("#");
      await page.goto(served.address());
      await page.waitForSelector(SHOWN);
      const other = await context.newPage();
      await other.goto(siteUrl);
      expect(await other.evaluate(attack, folder)).toEqual([]);
      expect((await evilKey()).kvs).toBeUndefined();
      await context.close();
    },
  );

  inBrowser("is none of the member's for a name that leads here", async () => {
    const page = await browser.newPage();
    const port = member.endpoint.split(":")[1];
    const opened = await page.goto(`http://evil.example:${port}/ui/`);
    expect(opened?.status()).toBe(421);
    const [folder = ""] = served.address().split("#");
    const entry = await page.goto(folder.replace("127.0.0.1", "evil.example"));
    expect(entry?.status()).toBe(403);
    await page.close();
  });
});
