import { beforeAll, vi } from "vitest";
import * as limits from "../limits.ts";

/**
 * Shrinks the buffers in which a test file reads and writes logs. It is for files that open thousands
 * of tiny logs: large buffers for each of them keep the garbage collector busy.
 */
export function useSmallBuffers(): void {
  beforeAll(() => {
    vi.spyOn(limits, "READ_CHUNK_BYTES", "get").mockReturnValue(16 * 1024);
    vi.spyOn(limits, "BATCH_BUFFER_START_BYTES", "get").mockReturnValue(4 * 1024);
  });
}
