import { Client, op } from "@kvorum/client";
import { Store } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../../embed.ts";

const KEYS = 20_000;
const READS = 40;

test("long reads beyond the slots are served whole, and a short one passes them", async () => {
  const server = await startEmbedded({ backend: "memory", flags: { "max-txn-ops": KEYS } });
  const client = new Client({ endpoints: server.endpoints });
  onTestFinished(() => {
    client.close();
    return server.stop();
  });
  await client.kv.txn({ success: Array.from({ length: KEYS }, (_, i) => op.put(`k${i}`, "v")) });
  // Holds up the long reads that have got a place.
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  let dropped = 0;
  const { range } = Store.prototype;
  const spy = vi.spyOn(Store.prototype, "range").mockImplementation(function (
    this: Store,
    request,
    reader,
  ) {
    const found = range.call(this, request, reader);
    if (reader?.cancelled && found instanceof Promise) dropped++;
    const isHeld = request.limit > 0 && !reader?.cancelled;
    return isHeld ? released.then(() => found) : found;
  });
  onTestFinished(() => spy.mockRestore());
  const byValue = { prefix: true, sortBy: "value", order: "descend", limit: 1 } as const;
  const long = Array.from({ length: READS }, () => client.kv.get("k", byValue));
  const short = await client.kv.get("k19999", { prefix: true, timeoutMs: 60_000 }).finally(release);
  expect(short.count).toBe(1);
  const counts = (await Promise.all(long)).map(({ count, kvs }) => [count, kvs.length]);
  expect(counts).toEqual(Array(READS).fill([KEYS, 1]));
  expect(dropped).toBeGreaterThan(0);
});
