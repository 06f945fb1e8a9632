import type { FileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { FrameReader } from "./frame-reader.ts";

// Node ends a process that leaves an open file to the garbage collector.
test("a segment whose size can't be read is closed again", async () => {
  const file = { sizeBytes: () => Promise.reject(new Error("EIO")), close: vi.fn() };
  const fs = { open: async () => file } as unknown as FileSystem;
  await expect(FrameReader.open(fs, "/0.wal")).rejects.toThrow("EIO");
  expect(file.close).toHaveBeenCalledOnce();
});
