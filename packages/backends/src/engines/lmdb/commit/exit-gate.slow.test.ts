import { spawnSync } from "node:child_process";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { engine } from "../engine.ts";

/** A program that ends soon after its thread has begun the first of some long commits. */
const program = (end: string) => `(async () => {
  const { engine } = await import("${new URL("../engine.ts", import.meta.url)}");
  const store = await engine.open({ directory: process.argv[1] });
  const value = Buffer.alloc(10);
  const opsOf = (length) =>
    Array.from({ length }, (_, i) => ({ bucket: "key", key: Buffer.from("k" + i), value }));
  await store.commit(opsOf(1));
  const ops = opsOf(200_000);
  for (let i = 0; i < 3; i++) store.commit(ops);
  setTimeout(() => { ${end} }, 20);
})()`;

test.each([
  ["process.exit(7)", 7],
  ["throw new Error()", 1],
])("a program ends by %s within a commit", (end, status) => {
  const directory = scratchDirectory("store");
  const options = { timeout: 60_000, killSignal: "SIGKILL" } as const;
  const child = spawnSync(process.execPath, ["--eval", program(end), directory], options);
  expect([child.status, child.signal]).toEqual([status, null]);
});

test("stores share one exit listener, which is removed with the last store", async () => {
  const before = process.listenerCount("exit");
  const stores = await Promise.all(
    [1, 2].map(() => engine.open({ directory: scratchDirectory("store") })),
  );
  const op = { bucket: "key", key: Buffer.from("k"), value: Buffer.from("v") } as const;
  for (const store of stores) await store.commit([op]);
  const counts = [process.listenerCount("exit") - before];
  for (const store of stores) {
    await store.close();
    counts.push(process.listenerCount("exit") - before);
  }
  expect(counts).toEqual([1, 1, 0]);
});
