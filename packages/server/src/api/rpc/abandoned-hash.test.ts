import { setTimeout as sleep } from "node:timers/promises";
import { BufferedBackend } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../embed.ts";

/** From now on a scan of the revisions begins again at its end, as in a store of any size. */
function makeScansEndless() {
  const views = { open: 0 };
  const { view: realView } = BufferedBackend.prototype;
  const spy = vi.spyOn(BufferedBackend.prototype, "view");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: BufferedBackend) {
    const view = await realView.call(this);
    views.open++;
    return {
      async *scan(bucket) {
        do {
          yield* view.scan(bucket);
          await sleep(1);
        } while (bucket === "key");
      },
      close() {
        views.open--;
        return view.close();
      },
    };
  });
  return views;
}

test.each(["hashkv", "hash"])("%s ends when its caller leaves", async (method) => {
  const server = await startEmbedded({ backend: "memory" });
  onTestFinished(() => server.stop());
  const ask = (path: string, request: object, signal: AbortSignal | null = null) =>
    fetch(`http://${server.endpoints[0]}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
      signal,
    });
  await ask("kv/put", { key: "YQ==" });
  const views = makeScansEndless();
  const caller = new AbortController();
  const asked = ask(`maintenance/${method}`, {}, caller.signal);
  await expect.poll(() => views.open).toBe(1);
  await ask("kv/put", { key: "YQ==" });

  caller.abort();
  await expect(asked).rejects.toThrow("aborted");
  await expect.poll(() => views.open).toBe(0);
  expect((await ask("kv/compaction", { revision: 3, physical: true })).status).toBe(200);
});
