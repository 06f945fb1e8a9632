import type { Browser, Page, Route } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished } from "vitest";
import { findEtcd, type ServerProcess, startEtcd, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import { base64, callOf } from "./console-clusters.ts";
import { beginIntercepting, launchBrowser, noBrowser, serveConsole } from "./support.ts";

/** Two users of one tab: root, and ann, who may read only /app/. Root's data all say "secret". */

const inBrowser = testUnless(noBrowser);
const besideEtcd = testUnless(noBrowser ?? (findEtcd() === undefined ? "no etcd" : undefined));
const args = ["--bcrypt-cost=4"];
const SECRET_KEY = "#/keys/%2Fvault%2Fsecret-name";

let browser: Browser;
let member: ServerProcess;
let cluster: Awaited<ReturnType<typeof withUsers>>;

beforeAll(async () => {
  if (noBrowser !== undefined) return;
  [browser, member] = await Promise.all([launchBrowser(), startKvorum("memory", { args })]);
  cluster = await withUsers(member);
});
afterAll(async () => {
  await Promise.all([browser?.close(), member?.stop()]);
});

async function withUsers({ endpoint }: ServerProcess) {
  const call = callOf(`http://${endpoint}`);
  const asRoot = async <Result>(path: string, request: object) => {
    const root = { name: "root", password: "pw" };
    const { token } = await call<{ token: string }>("auth/authenticate", root);
    return call<Result>(path, request, token);
  };
  const put = (key: string, value: string) =>
    asRoot("kv/put", { key: base64(key), value: base64(value) });
  for (const name of ["root", "ann"]) {
    await call("auth/user/add", { name, password: "pw" });
    await call("auth/role/add", { name });
    await call("auth/user/grant", { user: name, role: name });
  }
  const perm = { permType: "READWRITE", key: base64("/app/"), range_end: base64("/app0") };
  await call("auth/role/grant", { name: "ann", perm });
  await call("auth/enable", {});
  await put("/vault/secret-name", "secret-value");
  await put("/app/shared", "public");
  return {
    url: `http://${endpoint}/ui/`,
    put,
    /** A new password invalidates all of a user's tokens. */
    expireRoot: () => asRoot("auth/user/changepw", { name: "root", password: "pw" }),
  };
}

async function newTab(of = browser) {
  const page = await of.newPage();
  onTestFinished(() => page.close());
  const streams = new Set<unknown>();
  page.on("request", (request) => request.url().endsWith("/v3/watch") && streams.add(request));
  page.on("requestfailed", (request) => streams.delete(request));
  page.on("requestfinished", (request) => streams.delete(request));
  return { page, openWatches: () => streams.size };
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const go = (page: Page, name: string) => page.getByRole("link", { name, exact: true }).click();

async function signIn(page: Page, name: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("User").fill(name);
  await dialog.getByLabel("Password").fill("pw");
  await page.keyboard.press("Enter");
  await dialog.waitFor({ state: "hidden" });
  await button(page, "Sign out").waitFor();
}

async function edit(page: Page, text: string): Promise<void> {
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).focus();
  await page.keyboard.type(text);
}

async function watchSecrets(page: Page, { put } = cluster): Promise<void> {
  await go(page, "Live");
  await page.getByText("Watching from revision").waitFor();
  await put("/vault/live", "secret-change");
  await page.getByText("secret-change").waitFor();
}

/** Everything in the tab that the next user can get at. */
async function contentOf(page: Page): Promise<string> {
  const inputs = '[...document.querySelectorAll("input")].map((input) => input.value)';
  const hidden = await page.evaluate(`JSON.stringify([sessionStorage, localStorage, ${inputs}])`);
  return `${page.url()} ${hidden} ${await page.content()}`;
}

async function expectNoSecrets(page: Page): Promise<void> {
  expect(await contentOf(page)).not.toContain("secret");
  for (const view of await page.getByRole("navigation").getByRole("link").all()) {
    await view.click();
    await view.and(page.locator("[aria-current]")).waitFor();
    expect(await contentOf(page)).not.toContain("secret");
  }
}

describe("the next user of a tab", () => {
  inBrowser.each(["a sign-out", "an expired token"])("finds nothing after %s", async (cause) => {
    const { page, openWatches } = await newTab();
    await page.goto(cluster.url + SECRET_KEY);
    await signIn(page, "root");
    await edit(page, "secret-draft");
    await page.getByRole("searchbox").fill("/vault/secret");
    await go(page, "Revert");
    await page.getByLabel("Keys that begin with").fill("/secret-folder/");
    await watchSecrets(page);
    await page.evaluate(`location.hash = "${SECRET_KEY}"`);
    await page.getByText("secret-draft").waitFor();

    if (cause === "a sign-out") {
      await button(page, "Sign out").click();
      await button(page, "Discard and sign out").click();
    } else await cluster.expireRoot();
    await page.getByRole("dialog").waitFor();
    expect(await page.innerText("body")).not.toContain("secret");
    expect(await page.evaluate("sessionStorage.length")).toBe(0);
    await expect.poll(openWatches).toBe(0);

    await signIn(page, "ann");
    await cluster.put("/vault/later", "secret-of-later");
    await page.getByRole("treeitem", { name: "/app/shared" }).waitFor();
    await expectNoSecrets(page);
    for (await page.goBack(); page.url() !== "about:blank"; await page.goBack()) {
      await expect.poll(() => contentOf(page)).not.toContain("secret");
    }
  });

  inBrowser("gets no response that was in flight", async () => {
    const { page } = await newTab();
    await beginIntercepting(page);
    await page.goto(cluster.url);
    await signIn(page, "root");
    let deliver: (() => Promise<void>) | undefined;
    const hold = async (route: Route) => {
      const response = await route.fetch();
      deliver = () => route.fulfill({ response });
    };
    await page.route("**/v3/kv/range", hold, { times: 1 });
    await page.evaluate(`location.hash = "${SECRET_KEY}"`);
    await expect.poll(() => deliver).toBeDefined();
    await button(page, "Sign out").click();
    await signIn(page, "ann");
    await deliver!();
    await expectNoSecrets(page);
  });

  inBrowser("does not send the write that was waiting for a sign-in", async () => {
    const { page } = await newTab();
    // Otherwise a poll may find the token expired before the write does.
    await page.route("**/api/{summary,members}", (route) => route.abort());
    await page.goto(`${cluster.url}#/keys/%2Fapp%2Fshared`);
    await signIn(page, "root");
    await edit(page, "secret-draft");
    await cluster.expireRoot();
    await button(page, "Save").click();
    await signIn(page, "ann");
    await page.getByRole("treeitem", { name: "/app/shared" }).click();
    await page.locator(".value").getByText("public", { exact: true }).waitFor();
    await expectNoSecrets(page);
  });

  inBrowser("can't uncover a locked page, and its own user loses nothing", async () => {
    const { page } = await newTab();
    await page.goto(cluster.url + SECRET_KEY);
    await signIn(page, "root");
    await edit(page, "secret-draft");
    await watchSecrets(page);
    await cluster.expireRoot();
    await page.getByText("The session has expired").waitFor();
    await cluster.put("/vault/live", "secret-while-locked");
    const noteClose = 'addEventListener("close", () => { window.wasClosed = true; }, true)';
    await page.evaluate(noteClose);
    await page.keyboard.press("Escape");
    await expect.poll(() => page.evaluate("window.wasClosed")).toBe(true);
    expect(await page.innerText("body")).not.toContain("secret");
    await signIn(page, "root");
    await page.getByText("secret-while-locked").waitFor();
    await page.goBack();
    await page.getByText("secret-draft").waitFor();

    await cluster.expireRoot();
    await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).dblclick();
    await page.getByText("The session has expired").waitFor();
    await button(page, "Really discard unsaved changes").press("Enter");
    await page.getByText("This cluster requires authentication").waitFor();
    expect(await contentOf(page)).not.toContain("secret");
  });

  inBrowser("gets nothing from the back/forward cache", async () => {
    const caching = await launchBrowser([], { hasPageCache: true });
    onTestFinished(() => caching.close());
    const { page } = await newTab(caching);
    await page.goto(cluster.url + SECRET_KEY);
    await signIn(page, "root");
    await page.getByText("secret-value").waitFor();
    await page.evaluate("window.isFirst = true");
    await page.goto(`${cluster.url}?again`);
    await button(page, "Sign out").click();
    await page.getByRole("dialog").waitFor();
    await page.evaluate("history.back()");
    await expect.poll(() => page.url()).not.toContain("again");
    const shown =
      "[window.isFirst, !!document.querySelector('dialog[open]'), document.body.innerHTML]";
    await expect
      .poll(() => page.evaluate(shown))
      .toEqual([true, true, expect.not.stringContaining("secret")]);
  });

  besideEtcd("finds nothing of the user of kvorumctl ui", async () => {
    const etcd = await startEtcd(findEtcd()!, { args });
    onTestFinished(() => etcd.stop());
    const real = await withUsers(etcd);
    const served = await serveConsole(etcd.endpoint, "--user=root:pw");
    onTestFinished(async () => void (await served.stop()));
    const { page } = await newTab();
    await page.goto(served.address());
    await watchSecrets(page, real);
    await button(page, "Sign in").click();
    await signIn(page, "ann");
    await page.getByRole("alert").getByText("permission denied").waitFor();
    await real.put("/vault/later", "secret-of-later");
    await expectNoSecrets(page);
  });
});

inBrowser("a sign-out asks about unsaved edits, and a lock hides their keys", async () => {
  const { page } = await newTab();
  await beginIntercepting(page);
  await page.goto(cluster.url + SECRET_KEY);
  await signIn(page, "root");
  await edit(page, "secret-draft");
  await page.route("**/v3/kv/txn", (route) => route.abort());
  await button(page, "Save").click();
  await page.locator(".draft .failure").waitFor();
  await go(page, "Leases");
  await button(page, "Sign out").click();
  const question = page.getByRole("alertdialog");
  await expect
    .poll(() => question.allInnerTexts())
    .toEqual([expect.stringContaining("/vault/secret-name")]);
  await page.keyboard.press("Escape");
  await question.waitFor({ state: "detached" });
  await button(page, "Sign out").click();
  await question.waitFor();
  await cluster.expireRoot();
  await page.getByText("The session has expired").first().waitFor();
  expect(await page.innerText("body")).not.toContain("secret");
  await signIn(page, "root");
  await question.getByRole("button", { name: "/vault/secret-name" }).click();
  await page.getByText("secret-draft").waitFor();
});

inBrowser("the first sign-in says that it discards the edits made without one", async () => {
  const open = await startKvorum("memory", { args });
  onTestFinished(() => open.stop());
  const { page } = await newTab();
  await page.goto(`http://${open.endpoint}/ui/`);
  await button(page, "New key").click();
  await page.getByRole("textbox", { name: "Key", exact: true }).fill("mine");
  await withUsers(open);
  await button(page, "Save").click();
  expect(await page.getByRole("dialog").innerText()).toContain("discards your unsaved");
});

inBrowser.each(["a member", "kvorumctl ui"])(
  "an unused tab's token expires at %s",
  async (host) => {
    const hasty = await startKvorum("memory", { args: [...args, "--auth-token-ttl=5"] });
    onTestFinished(() => hasty.stop());
    const { url } = await withUsers(hasty);
    const served = host === "a member" ? undefined : await serveConsole(hasty.endpoint);
    onTestFinished(async () => void (await served?.stop()));
    const { page } = await newTab();
    await page.goto(served?.address() ?? url);
    await signIn(page, "root");
    // Each of these views polls, at intervals below the token's lifetime.
    await go(page, host === "a member" ? "Cluster" : "Traffic");
    await page.getByText("The session has expired").waitFor();
    expect(await page.evaluate("sessionStorage.length")).toBe(0);
  },
);

inBrowser(
  "the console's reads are outside the traffic's totals, and its writes are not",
  async () => {
    const quiet = await startKvorum("memory");
    onTestFinished(() => quiet.stop());
    const call = callOf(`http://${quiet.endpoint}`);
    await call("kv/put", { key: base64("/app/a"), value: base64("first") });
    const counted = async () => {
      type Row = { method: string; requests: string };
      const { methods } = await call<{ methods: Row[] }>("diagnostics/traffic", {});
      return methods.map(({ method, requests }) => `${requests} ${method}`).sort();
    };
    const before = await counted();
    const { page } = await newTab();
    await page.goto(`http://${quiet.endpoint}/ui/#/live`);
    await page.getByText("Watching from revision").waitFor();
    await page.evaluate('location.hash = "#/keys/%2Fapp%2Fa"');
    await edit(page, "second");
    await button(page, "Save").click();
    await page.getByText("History", { exact: true }).click();
    await page.getByText("The key was created").waitFor();
    await go(page, "Usage");
    await page.getByText("A compaction").waitFor();
    expect(await counted()).toEqual([...before, "1 KV/Txn"].sort());
  },
);

inBrowser("a prefix that the user may not read is not called empty", async () => {
  const { page } = await newTab();
  await page.goto(cluster.url);
  await signIn(page, "ann");
  await page.getByRole("treeitem", { name: "/app/shared" }).waitFor();
  const expectFor = async (typed: string, text: string, links: string[]) => {
    await page.getByRole("searchbox").fill(typed);
    await expect.poll(() => page.locator(".side").innerText()).toContain(text);
    expect(await page.locator(".side .empty a").allInnerTexts()).toEqual(links);
  };
  await expectFor("/vault/", "You may not read", []);
  await expectFor("/app/x", "No key begins", ["the history of this key", "revert this prefix"]);
  await page.getByRole("searchbox").fill("secret");
  await page.keyboard.press("Enter");
  await page.getByText("in all 1 key that you may read").waitFor();
});

inBrowser("the focus is not lost in a sign-in", async () => {
  const { page } = await newTab();
  const hasFocus = (selector: string) => page.locator(`${selector}:focus`).count();
  await page.goto(cluster.url + SECRET_KEY);
  await signIn(page, "root");
  await expect.poll(() => hasFocus("main")).toBe(1);
  await edit(page, "typed ");
  await cluster.expireRoot();
  await page.getByText("The session has expired").waitFor();
  await signIn(page, "root");
  await expect.poll(() => hasFocus(".cm-content")).toBe(1);
  await page.keyboard.type("on ");
  await page.getByText("typed on secret-value").waitFor();
});
