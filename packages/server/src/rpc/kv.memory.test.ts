import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Client } from "@kvorum/client";
import { Store } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../embed.js";

test("the cache that answered the last read is given back", async () => {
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
  }, 5_000);
});
