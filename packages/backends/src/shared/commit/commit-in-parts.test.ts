import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import type { FastBackend } from "../../port/fast-paths.ts";

const cases = ["lmdb", "leveldb", "sqlite"].flatMap((name) => [
  { name, reservedBytes: 0 },
  { name, reservedBytes: 1024 ** 2 },
]);

test.for(cases)(
  "$name commits parts as one, with $reservedBytes bytes reserved",
  async ({ name, reservedBytes }) => {
    const directory = scratchDirectory("parts");
    const backend: FastBackend = await (await loadEngine(name)).open({ directory });
    onTestFinished(async () => {
      await backend.close();
    });
    const parts = backend.commitInParts!(reservedBytes);
    // One key and one value for all parts, since each is copied at once.
    const [key, value] = [Buffer.alloc(1), Buffer.alloc(100)];
    for (let i = 0; i < 200; i++) {
      parts.add([{ bucket: "meta", key: key.fill(i), value: value.fill(i) }]);
    }
    parts.add([]);
    parts.add([{ bucket: "meta", key: key.fill(7), value: undefined }]);
    const stored = () => Array.from({ length: 200 }, (_, i) => backend.get("meta", Buffer.of(i)));
    await backend.commit([{ bucket: "meta", key: Buffer.of(7), value }]);
    expect(stored().filter(Boolean)).toHaveLength(1);
    await parts.commit();
    expect(stored().map((bytes) => bytes && Buffer.from(bytes))).toEqual(
      Array.from({ length: 200 }, (_, i) => (i === 7 ? undefined : Buffer.alloc(100, i))),
    );
  },
);
