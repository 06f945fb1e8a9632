import { apiErrorText } from "@kvorum/api";
import { Client, ClientError } from "@kvorum/client";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { startTestNode, type TestNode } from "../../test-node.js";
import { type Ran, run } from "../../test-support.js";
import { kvorumctl } from "../kvorumctl-tool.js";
import { Mirror } from "./mirror.js";

let source: TestNode;
let destination: TestNode;
let from: Client;
let to: Client;

beforeAll(async () => {
  [source, destination] = await Promise.all([startTestNode(), startTestNode()]);
  from = new Client({ endpoints: [source.endpoint] });
  to = new Client({ endpoints: [destination.endpoint] });
});
afterAll(async () => {
  from?.close();
  to?.close();
  await Promise.all([source?.stop(), destination?.stop()]);
});

/** Mirrors until `isDone` holds; resolves to what the command printed. */
async function mirrorUntil(flags: readonly string[], isDone: () => Promise<boolean>): Promise<Ran> {
  const interrupt = new AbortController();
  const words = [`--endpoints=${source.endpoint}`, "make-mirror", destination.endpoint, ...flags];
  const ran = run(kvorumctl, words, { interrupted: interrupt.signal });
  await expect.poll(isDone).toBe(true);
  interrupt.abort();
  return ran;
}

async function pairs(client: Client, prefix: string): Promise<string[]> {
  const { kvs } = await client.kv.get(prefix, { prefix: true });
  return kvs.map(({ key, value }) => `${key}=${value}`);
}

test("a mirror copies what is there and goes on with every change", async () => {
  const names = Array.from({ length: 1_100 }, (_, i) => `m/${String(i).padStart(4, "0")}`);
  await Promise.all(names.map((name) => from.kv.put(name, name)));
  await from.kv.put("other", "stays");
  let isChanged = false;
  const ran = await mirrorUntil(["--prefix=m/", "--dest-prefix=copy/"], async () => {
    const copied = await pairs(to, "copy/");
    if (copied.length === 1_100 && !isChanged) {
      isChanged = true;
      await from.kv.delete("m/0", { prefix: true });
      await from.kv.put("m/1000", "changed");
    }
    return copied.length === 100 && copied[0] === "copy/1000=changed";
  });
  expect(ran).toMatchObject({ code: 0, err: "", out: "2101\n" });
  expect(await pairs(to, "other")).toEqual([]);
});

test("with --rev only what came since is copied, below the same prefix", async () => {
  await from.kv.put("r/old", "1");
  const { header } = await from.kv.put("r/new", "2");
  const isThere = async () => (await pairs(to, "r/")).length > 0;
  await mirrorUntil(["--prefix=r/", `--rev=${header.revision}`], isThere);
  expect(await pairs(to, "r/")).toEqual(["r/new=2"]);
});

test.each([
  [[], "make-mirror takes one destination argument"],
  [["x", "--dest-prefix=a", "--no-dest-prefix"], "cannot be set at the same time"],
  [["x", "--dest-cert=a"], "KeyFile and CertFile must both be present"],
])("make-mirror %j is refused", async (words, message) => {
  const ran = await run(kvorumctl, ["make-mirror", ...words]);
  expect(ran.code).toBe(128);
  expect(ran.err).toContain(message);
});

test("a downgrade is checked, allowed and taken back", async () => {
  const ask = (...words: string[]) =>
    run(kvorumctl, [`--endpoints=${source.endpoint}`, "downgrade", ...words]);
  expect((await ask("validate", "3.6")).out).toBe(
    "Downgrade validate success, cluster version 3.7\n",
  );
  expect((await ask("enable", "3.6")).out).toBe("Downgrade enable success, cluster version 3.7\n");
  expect((await ask("cancel", "-w", "json")).out).toMatch(
    /^\{"header":\{.*\},"version":"3.7"\}\n$/,
  );
  expect(await ask("enable", "3.3")).toMatchObject({
    code: 1,
    err: "Error: etcdserver: invalid downgrade target version\n",
  });
  expect(await ask("validate")).toMatchObject({
    code: 128,
    err: "Error: TARGET_VERSION not provided\n",
  });
});

test("changes wait for a destination that is away", async () => {
  const away = new ClientError("UNAVAILABLE", "connection refused", { isUnsent: true });
  vi.spyOn(to.kv, "txn").mockRejectedValueOnce(away).mockRejectedValueOnce(away);
  const onWait = vi.fn();
  const mirror = new Mirror({
    source: from,
    destination: to,
    prefix: "away/",
    destinationPrefix: "away/",
    txnOpsMax: 128,
    onWait,
  });
  const { header } = await from.kv.put("away/k", "v");
  const interrupt = new AbortController();
  const following = mirror.follow(header.revision, interrupt.signal);
  await expect.poll(() => pairs(to, "away/")).toEqual(["away/k=v"]);
  interrupt.abort();
  await following;
  expect(onWait).toHaveBeenCalledTimes(2);
});

test("the first copy waits for it, too, once a page is there", async () => {
  const names = Array.from({ length: 1_001 }, (_, i) => `paged/${i}`);
  await Promise.all(names.map((name) => from.kv.put(name, "v")));
  const away = new ClientError("UNAVAILABLE", "connection refused", { isUnsent: true });
  const txn = vi.spyOn(to.kv, "txn").mockRejectedValueOnce(away);
  const mirror = new Mirror({
    source: from,
    destination: to,
    prefix: "paged/",
    destinationPrefix: "paged/",
    txnOpsMax: 1_000,
    onWait: vi.fn(),
  });
  const { signal } = new AbortController();
  await expect(mirror.copyAll(signal)).rejects.toBe(away);
  const done = {} as never;
  txn.mockResolvedValueOnce(done).mockRejectedValueOnce(away).mockResolvedValueOnce(done);
  await mirror.copyAll(signal);
  expect(mirror.copiedCount).toBe(1_001);
});

test("the watch begins with the first copy, so that it notices a restore during it", async () => {
  const { header } = await from.kv.put("early/k", "v");
  const watch = vi.spyOn(from, "watch");
  const mirror = new Mirror({
    source: from,
    destination: to,
    prefix: "early/",
    destinationPrefix: "early/",
    txnOpsMax: 128,
    onWait: vi.fn(),
  });
  const revision = await mirror.copyAll(new AbortController().signal);
  expect(watch.mock.calls).toEqual([
    ["early/", { prefix: true, startRevision: header.revision + 1 }],
  ]);
  const changed = new ClientError("FAILED_PRECONDITION", apiErrorText("historyChanged"));
  watch.mock.results[0]!.value.fail(changed);
  await expect(mirror.follow(revision, new AbortController().signal)).rejects.toBe(changed);
});
