import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Client } from "@kvorum/client";
import { Store } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../../embed.ts";

test("the cache that served the last read is given back", async () => {
  const server = await startEmbedded({ backend: "memory" });
  const client = new Client({ endpoints: server.endpoints });
  const { readLatest } = Store.prototype;
  let memory: WeakRef<ArrayBufferLike> | undefined;
  const spy = vi.spyOn(Store.prototype, "readLatest");
  spy.mockImplementation(function (this: Store, key, into) {
    const isFound = readLatest.call(this, key, into);
    memory = new WeakRef(into.bytes.buffer);
    return isFound;
  });
  onTestFinished(() => {
    spy.mockRestore();
    client.close();
    return server.stop();
  });
  await client.kv.put("key", "value");
  for (let i = 0; i < 2; i++) await client.kv.get("key");
  (spy.mock.contexts[0] as Store).releaseCaches();
  setFlagsFromString("--expose-gc");
  await vi.waitFor(() => {
    runInNewContext("gc")();
    expect(memory!.deref() === undefined).toBe(true);
  });
});

test("reads of a large value take turns, and count once", async () => {
  const server = await startEmbedded({ backend: "memory" });
  const client = new Client({ endpoints: server.endpoints });
  const range = vi.spyOn(Store.prototype, "range");
  onTestFinished(() => {
    range.mockRestore();
    client.close();
    return server.stop();
  });
  const value = Buffer.alloc(100_000, "v");
  // The record of this one is among the newest records, since it replaces one that was read.
  await client.kv.put("grown", "short");
  await client.kv.get("grown");
  for (const key of ["large", "grown"]) await client.kv.put(key, value);
  await client.kv.compact(2, { physical: true });
  for (const key of ["large", "large", "grown", "grown"]) {
    expect(value.equals((await client.kv.get(key)).kvs[0]!.value)).toBe(true);
  }
  expect(range).toHaveBeenCalledTimes(4);
  expect((range.mock.contexts[0] as Store).stat().ranges).toBe(5);
});
