import { once } from "node:events";
import { Store } from "@kvorum/mvcc";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../../embed.ts";
import { RecipeClient } from "../testing/recipe-client.ts";
import { KeyQueue } from "./key-queue.ts";
import { LocalClient } from "./local-client.ts";

let server: EmbeddedServer;
let client: RecipeClient;

beforeAll(async () => {
  server = await startEmbedded({ backend: "memory" });
  client = new RecipeClient(server.endpoints[0]!);
});
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  client.close();
  await server.stop();
});

/** Resolves when the member has seen all that this client sent, and applied what came of it. */
async function settled(): Promise<void> {
  for (let i = 0; i < 3; i++) await client.put("settled", "");
}

describe.each([
  ["Lock", (lease: bigint, signal?: AbortSignal) => client.lock("e", lease, signal && { signal })],
  [
    "Campaign",
    (lease: bigint, signal?: AbortSignal) => client.campaign(lease, "v", signal && { signal }),
  ],
])("%s, asked twice with one lease", (_, ask) => {
  /** Two calls that wait behind a holder, with one key. */
  async function twoWaiting() {
    const [holder, lease] = [await client.grant(), await client.grant()];
    await ask(holder);
    const aborts = [new AbortController(), new AbortController()];
    const calls = aborts.map(({ signal }) =>
      ask(lease, signal).then(
        () => "won",
        () => "failed",
      ),
    );
    await settled();
    return { holder, lease, aborts, calls, key: `e/${lease.toString(16)}` };
  }

  test("keeps its key when the first call gives up", async () => {
    const { holder, lease, aborts, calls, key } = await twoWaiting();
    aborts[0]!.abort();
    await settled();
    await client.revoke(holder);
    expect(await Promise.all(calls)).toEqual(["failed", "won"]);
    await settled();
    const found = await client.get(key);
    await client.revoke(lease);
    expect(found).toBeDefined();
  });

  test("loses it when both do", async () => {
    const { holder, aborts, key } = await twoWaiting();
    for (const abort of aborts) abort.abort();
    await expect.poll(() => client.get(key)).toBe(undefined);
    await client.revoke(holder);
  });

  test("does not win when its lease has ended during the wait", async () => {
    const [holder, ended, next] = [
      await client.grant(),
      await client.grant(),
      await client.grant(),
    ];
    await ask(holder);
    const refused = expect(ask(ended)).rejects.toThrow("session is expired");
    await client.until(`e/${ended.toString(16)}`, true);
    const won = ask(next);
    await client.until(`e/${next.toString(16)}`, true);
    await client.revoke(ended);
    await client.revoke(holder);
    await won;
    await client.revoke(next);
    await refused;
  });

  test("keeps a key that became the first before its deletion was applied", async () => {
    const [holder, lease] = [await client.grant(), await client.grant()];
    const key = `e/${lease.toString(16)}`;
    await ask(holder);
    const abort = new AbortController();
    const refused = expect(ask(lease, abort.signal)).rejects.toThrow("CANCELLED");
    await client.until(key, true);
    await settled();
    let isApplied = false;
    const { txn } = LocalClient.prototype;
    vi.spyOn(LocalClient.prototype, "txn").mockImplementationOnce(async function (
      this: LocalClient,
      ...request
    ) {
      // From here on, a retry at another member would win.
      await client.revoke(holder);
      const response = await txn.apply(this, request);
      isApplied = true;
      return response;
    });
    abort.abort();
    await refused;
    await expect.poll(() => isApplied).toBe(true);
    const found = await client.get(key);
    await client.revoke(lease);
    expect(found).toBeDefined();
  });

  test.each([
    ["keeps a key that was written as its caller gave up, and has become the first", false],
    ["loses that key when a retry gives up, too", true],
  ])("%s", async (_name, retries) => {
    const [holder, lease] = [await client.grant(), await client.grant()];
    await ask(holder);
    const abort = new AbortController();
    const retry = new AbortController();
    let isJoined = false;
    const { txn } = LocalClient.prototype;
    vi.spyOn(LocalClient.prototype, "txn").mockImplementationOnce(async function (
      this: LocalClient,
      ...request
    ) {
      const joined = await txn.apply(this, request);
      abort.abort();
      await expect.poll(() => request[0].signal?.aborted).toBe(true);
      if (retries) ask(lease, retry.signal).catch(() => {});
      else await client.revoke(holder);
      await settled();
      isJoined = true;
      return joined;
    });
    await expect(ask(lease, abort.signal)).rejects.toThrow("CANCELLED");
    await expect.poll(() => isJoined).toBe(true);
    await settled();
    retry.abort();
    await settled();
    const found = await client.get(`e/${lease.toString(16)}`);
    for (const id of retries ? [holder, lease] : [lease]) await client.revoke(id);
    expect(found === undefined).toBe(retries);
  });
});

test("a leader stays when it gives up a second campaign", async () => {
  const lease = await client.grant();
  const { key } = await client.campaign(lease, "v");
  const abort = new AbortController();
  let hasFailed = false;
  vi.spyOn(KeyQueue.prototype, "waitUntilFirst").mockImplementationOnce(async ({ signal }) => {
    abort.abort();
    await once(signal, "abort");
    hasFailed = true;
    throw signal.reason;
  });
  await expect(client.campaign(lease, "v", { signal: abort.signal })).rejects.toThrow("CANCELLED");
  await expect.poll(() => hasFailed).toBe(true);
  await settled();
  const found = await client.get(Buffer.from(key).toString());
  await client.revoke(lease);
  expect(found).toBeDefined();
});

test("a read for a caller that has gone is cancelled", async () => {
  const abort = new AbortController();
  const { range } = Store.prototype;
  let wasCancelled: boolean | undefined;
  vi.spyOn(Store.prototype, "range").mockImplementationOnce(async function (this: Store, ...asked) {
    abort.abort();
    await settled();
    wasCancelled = asked[1]?.cancelled;
    return range.apply(this, asked);
  });
  const campaign = client.campaign(await client.grant(), "v", { signal: abort.signal });
  await expect(campaign).rejects.toThrow("CANCELLED");
  await expect.poll(() => wasCancelled).toBe(true);
});

test("a waiting call does not win by a key that was made anew behind others", async () => {
  const [holder, lease, other] = [await client.grant(), await client.grant(), await client.grant()];
  const key = `anew/${lease.toString(16)}`;
  await client.lock("anew", holder);
  const first = expect(client.lock("anew", lease)).rejects.toThrow("session is expired");
  await client.until(key, true);
  const next = client.lock("anew", other);
  await client.until(`anew/${other.toString(16)}`, true);
  await client.unlock(key);
  const again = client.lock("anew", lease);
  await client.until(key, true);
  await client.revoke(holder);
  await first;
  await client.unlock(await next);
  expect(await again).toBe(key);
});
