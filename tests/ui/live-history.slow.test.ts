import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { findEtcd } from "../support/processes.ts";
import { kv, put } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { Relay } from "./relay.ts";
import { launchBrowser, noBrowser, serveConsole } from "./support.ts";

/** Live resumes after a restart, and stops when the cluster has another history. */

const etcd = findEtcd();
const inBrowser = testUnless(noBrowser);
const besideEtcd = testUnless(noBrowser ?? (etcd === undefined ? "no etcd" : undefined));

let browser: Browser;

beforeAll(async () => {
  if (noBrowser === undefined) browser = await launchBrowser();
});
afterAll(() => browser?.close());

async function write({ rpc }: ClusterMember, ...values: readonly string[]): Promise<void> {
  for (const value of values) {
    await rpc.call(kv.put, put({ key: Buffer.from("k"), value: Buffer.from(value) }));
  }
}

interface Setting {
  readonly program: Program;
  readonly host: "member" | "kvorumctl";
  /** What the new cluster gets before the console reaches it. */
  readonly later: readonly string[];
}

async function replaceUnderLive({ program, host, later }: Setting): Promise<void> {
  const cluster = await TestCluster.start({ programs: [program] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const member = cluster.at(0);
  const relay = await Relay.before(member.endpoint);
  onTestFinished(() => relay.stop());
  const served = host === "kvorumctl" ? await serveConsole(relay.endpoint) : undefined;
  onTestFinished(async () => void (await served?.stop()));
  const page = await browser.newPage();
  onTestFinished(() => page.close());
  const shown = () => page.locator(".feed .feed-value").allTextContents();

  await page.goto(served?.address() ?? `http://${relay.endpoint}/ui/`);
  await page.getByRole("link", { name: "Live" }).click();
  await page.getByLabel("From revision").fill("2");
  await page.getByRole("button", { name: "Restart watch" }).click();
  await write(member, "a");
  await expect.poll(shown).toContain("a");
  await member.stop("SIGKILL");
  member.launch();
  await member.serving();
  await write(member, "b");
  await expect.poll(shown).toEqual(["b", "a"]);

  relay.cut();
  await member.stop("SIGKILL");
  member.wipe();
  member.launch();
  await member.serving();
  await write(member, ...later);
  relay.mend();
  await page.getByText("The cluster was restored or replaced, so the watch has stopped.").waitFor();
  expect(await shown()).toEqual(["b", "a"]);

  await page.getByRole("button", { name: "Start anew" }).click();
  await page.getByText(`Watching from revision ${later.length + 2} on.`).waitFor();
  await write(member, "new");
  await expect.poll(shown).toEqual(["new"]);
}

const KVORUM = { program: kvorumOn("lmdb"), later: ["w", "x", "y", "z"] };

inBrowser("at a member", () => replaceUnderLive({ ...KVORUM, host: "member" }));

inBrowser("through kvorumctl ui", () => replaceUnderLive({ ...KVORUM, host: "kvorumctl" }));

besideEtcd("through kvorumctl ui, at an etcd whose revision is lower", () =>
  replaceUnderLive({ program: { kind: "etcd", path: etcd! }, host: "kvorumctl", later: ["x"] }),
);
