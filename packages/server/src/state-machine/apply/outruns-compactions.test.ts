import { expect, test, vi } from "vitest";
import type { OpenedStore } from "../store/open-store.js";
import { outrunsCompactions } from "./outruns-compactions.js";

test.each([
  ["a backlog that reaches the quota waits", { queued: 20 }, true],
  ["a follower that is up to date goes on", { queued: 1 }, false],
  ["nothing waits without a compaction", { queued: 20, isCompacting: false }, false],
  ["nothing waits in a store that is full already", { queued: 20, quota: 70 }, false],
  ["nothing waits without a quota", { queued: 20, quota: -1 }, false],
])("%s", (_, given, waits) => {
  const { queued, isCompacting, quota } = { isCompacting: true, quota: 100, ...given };
  const lift: () => void = vi.fn();
  const buffered = { stat: () => ({ sizeInUseBytes: 80 }), bufferedBytes: 1, scaler: { lift } };
  const expediteCompaction: () => void = vi.fn();
  const opened = { store: { isCompacting, expediteCompaction }, buffered } as OpenedStore;
  expect(outrunsCompactions(opened, quota, queued)).toBe(waits);
  expect(expediteCompaction).toHaveBeenCalledTimes(waits ? 1 : 0);
  expect(lift).toHaveBeenCalledTimes(waits ? 1 : 0);
});
