import { beforeAll, vi } from "vitest";
import * as limits from "../limits.ts";

export const SMALL_SEGMENT_BYTES = 2_000_000;

/**
 * Gives small WAL segments to the members and tools that this test file runs in its own process.
 * Each start and each tool reads the last segment to its end, which takes a quarter of their time if it
 * has 64 MB. It is for files that start many members, and don't depend on the space that these take.
 */
export function useSmallSegments(): void {
  beforeAll(() => {
    vi.spyOn(limits, "SEGMENT_BYTES", "get").mockReturnValue(SMALL_SEGMENT_BYTES as never);
  });
}
