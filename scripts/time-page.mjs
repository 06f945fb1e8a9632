// How long the page takes to open a tree of 1,000,000 keys: node scripts/time-page.mjs
// Prints the time until each level is shown, and the processor time that the member spent on it,
// which other work on the machine does not change.
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { root } from "./setup.mjs";

const FOLDERS = 40;
const FOLDERS_IN_EACH = 25;
const KEYS_IN_EACH = 1_000;
const ROUNDS = 3;

async function freePort() {
  const server = createServer();
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  const { port } = server.address();
  await new Promise((done) => server.close(done));
  return port;
}

const base64 = (text) => Buffer.from(text).toString("base64");

/** /registry/kind-07/namespace-03/object-0099 */
const nameOf = (i, j, k) =>
  `/registry/kind-${String(i).padStart(2, "0")}/namespace-${String(j).padStart(2, "0")}${
    k === undefined ? "" : `/object-${String(k).padStart(4, "0")}`
  }`;

async function fill(url) {
  for (let i = 0; i < FOLDERS; i++) {
    for (let j = 0; j < FOLDERS_IN_EACH; j++) {
      const success = Array.from({ length: KEYS_IN_EACH }, (_, k) => ({
        request_put: { key: base64(nameOf(i, j, k)), value: base64("a value of some bytes") },
      }));
      const body = JSON.stringify({ success });
      const response = await fetch(`${url}/v3/kv/txn`, { method: "POST", body });
      if (!response.ok) throw new Error(`the keys could not be stored: ${await response.text()}`);
    }
  }
}

/** A process's user and system CPU time; Linux counts it in hundredths of a second. */
function processorMs(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

async function openTree(browser, url, pid) {
  const page = await (await browser.newContext()).newPage();
  const line = (text) => page.locator(".row", { hasText: text }).first();
  const step = async (what, act, shown) => {
    const [startMs, spentMs] = [performance.now(), processorMs(pid)];
    await act();
    await line(shown).waitFor();
    const ms = performance.now() - startMs;
    console.log(`${what.padEnd(34)} ${ms.toFixed(0)} ms, member ${processorMs(pid) - spentMs} ms`);
  };
  await step("the page with the first folder", () => page.goto(`${url}/ui/`), "/registry/");
  await step(`${FOLDERS} folders`, () => line("/registry/").click(), "kind-39/");
  await step(`${FOLDERS_IN_EACH} folders in one`, () => line("kind-07/").click(), "namespace-24/");
  await step("200 keys", () => line("namespace-09/").click(), "object-0199");
  await page.context().close();
}

const dataDir = mkdtempSync(join(tmpdir(), "kvorum-page-"));
const url = `http://127.0.0.1:${await freePort()}`;
const peerUrl = `http://127.0.0.1:${await freePort()}`;
const member = spawn(
  process.execPath,
  [
    join(root, "packages", "server", "bin", "kvorum.js"),
    ...["--data-dir", dataDir, "--log-level", "error", "--max-txn-ops", String(KEYS_IN_EACH)],
    ...["--listen-client-urls", url, "--advertise-client-urls", url],
    ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
    ...["--initial-cluster", `default=${peerUrl}`],
  ],
  { stdio: "inherit" },
);
const ended = new Promise((done) => member.once("exit", done));
const browser = await chromium.launch({
  executablePath: process.env.KVORUM_TEST_CHROMIUM ?? "/usr/bin/chromium",
  args: ["--no-sandbox"],
});
try {
  while (!(await fetch(`${url}/health`).catch(() => undefined))?.ok) {
    await new Promise((wake) => setTimeout(wake, 100));
  }
  await fill(url);
  for (let round = 0; round < ROUNDS; round++) await openTree(browser, url, member.pid);
} finally {
  await browser.close();
  member.kill();
  await ended;
  rmSync(dataDir, { recursive: true });
}
