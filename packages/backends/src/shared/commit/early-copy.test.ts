import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import type { FastBackend } from "../../port/fast-paths.ts";
import type { Op } from "../../port/port.ts";

test.for(["lmdb", "leveldb", "sqlite"])(
  "%s no longer reads a commit's memory once it has reported the copy",
  async (name) => {
    const directory = scratchDirectory("copied");
    const backend: FastBackend = await (await loadEngine(name)).open({ directory });
    onTestFinished(async () => {
      await backend.close();
    });
    const op = { bucket: "meta", key: Buffer.from("key"), value: Buffer.from("value") } as const;
    const ops: Op[] = [op];
    await backend.commit(ops, () => {
      op.key.fill(0);
      op.value.fill(0);
      ops.length = 0;
    });
    expect(ops).toEqual([]);
    expect(String(backend.get("meta", Buffer.from("key")))).toBe("value");
  },
);
