import { apiErrorText } from "@kvorum/api";
import { Client, ClientError } from "@kvorum/client";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { startTestNode, type TestNode } from "../../test-node.ts";
import { type Ran, run } from "../../test-support.ts";
import { kvorumctl } from "../kvorumctl-tool.ts";
import { Mirror } from "./mirror.ts";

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

/** Runs a mirror that is expected to end by itself. */
function mirrorTo({ endpoint }: TestNode, ...flags: string[]): Promise<Ran> {
  return run(kvorumctl, [`--endpoints=${source.endpoint}`, "make-mirror", endpoint, ...flags]);
}

test("keys that only the destination has are refused, kept or pruned", async () => {
  const common = Array.from({ length: 1_001 }, (_, i) => `k${i}`);
  await Promise.all(common.flatMap((k) => [from.kv.put(`x/${k}`, ""), to.kv.put(`y/${k}`, "")]));
  await from.kv.put("x/new", "1");
  await Promise.all(["y/", "y/k5x", "y/ü", "y0"].map((key) => to.kv.put(key, "extra")));
  const flags = ["--prefix=x/", "--dest-prefix=y/"];
  expect(await mirrorTo(destination, ...flags)).toMatchObject({
    code: 1,
    err: expect.stringContaining('has 3 keys that the source lacks, such as "y/": give --prune'),
  });
  expect(await pairs(to, "y/new")).toEqual([]);

  const extra = async () => (await pairs(to, "y")).filter((pair) => pair.endsWith("=extra"));
  const has = (pair: string) => async () => (await pairs(to, "y/new"))[0] === pair;
  await mirrorUntil([...flags, "--keep-extra-keys"], has("y/new=1"));
  expect(await extra()).toHaveLength(4);
  await from.kv.put("x/new", "2");
  await mirrorUntil([...flags, "--prune"], has("y/new=2"));
  expect(await extra()).toEqual(["y0=extra"]);
  expect(await pairs(to, "y/")).toHaveLength(common.length + 1);
});

test("with --rev a key is extra only if no change from there on deletes it", async () => {
  const { header } = await from.kv.put("since/k", "v");
  await to.kv.put("since/k", "v");
  await from.kv.delete("since/k");
  await from.kv.put("since/later", "v");
  const tooLate = await mirrorTo(destination, "--prefix=since/", `--rev=${header.revision + 2}`);
  expect(tooLate).toMatchObject({ code: 1, err: expect.stringContaining('such as "since/k"') });
  const isEqual = async () => (await pairs(to, "since/")).join() === "since/later=v";
  const ran = await mirrorUntil(["--prefix=since/", `--rev=${header.revision}`], isEqual);
  expect(ran).toMatchObject({ code: 0, err: "" });
});

test("a mirror within one cluster does not prune its own source", async () => {
  await from.kv.put("own/k", "v");
  expect(await mirrorTo(source, "--prefix=own/", "--no-dest-prefix", "--prune")).toMatchObject({
    code: 128,
    err: expect.stringContaining("--prune would delete keys of the source"),
  });
  expect(await pairs(from, "own/")).toEqual(["own/k=v"]);
});

test.each([
  [["x", "--prune", "--keep-extra-keys"], "cannot be set at the same time"],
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
  // The leader lowers the cluster's version at its next periodic look, and 3.6 is then no target.
  await expect.poll(async () => (await ask("validate", "3.6")).err).toContain("invalid downgrade");
  expect((await ask("cancel", "-w", "json")).out).toMatch(
    /^\{"header":\{.*\},"version":"3.6"\}\n$/,
  );
  await expect.poll(async () => (await ask("validate", "3.6")).code).toBe(0);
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
    extraKeys: "refuse",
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

test("the first copy also waits for a destination that is away, once it has a page", async () => {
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
    extraKeys: "refuse",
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
    extraKeys: "refuse",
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
