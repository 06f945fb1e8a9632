import { Readable } from "node:stream";
import type { FileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { TombstoneLog } from "./tombstone-log.ts";

// Node ends a process that leaves an open file to the garbage collector.
test("notes that can't be cut to their end still close their file", async () => {
  const file = { truncate: () => Promise.reject(new Error("EIO")), close: vi.fn() };
  const fs = { open: async () => file } as unknown as FileSystem;
  const header = { version: 1, revision: 1, compactRevision: -1 } as const;
  const notes = new TombstoneLog({ fs, path: "/checkpoint-db" }, header, 100);
  await expect(notes.write(2, Readable.from([]))).rejects.toThrow("EIO");
  await notes.close();
  expect(file.close).toHaveBeenCalledOnce();
});
