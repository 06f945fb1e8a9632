import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import type { FastBackend } from "../../port/fast-paths.ts";
import { engine } from "./engine.ts";

test("a borrowed value is whole, and overwrites no value that was copied", async () => {
  const directory = scratchDirectory("borrow");
  const store: FastBackend = await engine.open({ directory });
  onTestFinished(() => store.close());
  const ops = [10_000, 0, 300, 100_000].map(
    (bytes, i) =>
      ({ bucket: "key", key: Buffer.of(i), value: Buffer.alloc(bytes, i + 1) }) as const,
  );
  await store.commit(ops);
  const copied = store.get("key", ops[0]!.key)!;
  for (const { key, value } of ops) {
    expect(value.equals(store.get("key", key, { borrows: true })!)).toBe(true);
    expect(ops[0]!.value.equals(copied)).toBe(true);
  }
});
