import type { File } from "@kvorum/base";
import { expect, test } from "vitest";
import { GrowingFile } from "./growing-file.ts";
import { ARRIVAL_GROWTH_BYTES } from "./limits.ts";

const piece = new Uint8Array(ARRIVAL_GROWTH_BYTES / 4);

test.each([0, 4, 5, 9, 10, 30])("%i pieces are synced with their own length", async (count) => {
  const seen = { sizeBytes: 0, extendedTo: 0, syncedBytes: -1 };
  const fake: Partial<File> = {
    async write(bytes, position) {
      if (position + bytes.length <= seen.sizeBytes) return;
      seen.sizeBytes = position + bytes.length;
      seen.extendedTo = seen.sizeBytes;
    },
    async truncate(sizeBytes) {
      seen.sizeBytes = sizeBytes;
    },
    async sync() {
      seen.syncedBytes = seen.sizeBytes;
    },
  };
  const file = new GrowingFile(fake as File);
  for (let i = 0; i < count; i++) await file.write(piece, i * piece.length);
  await file.sync();
  expect(seen.syncedBytes).toBe(count * piece.length);
  expect(seen.extendedTo).toBeLessThanOrEqual(ARRIVAL_GROWTH_BYTES);
});
