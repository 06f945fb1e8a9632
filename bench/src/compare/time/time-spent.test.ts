import { describe, expect, it } from "vitest";
import { storePoints, storeReading } from "./store-points.ts";
import { timeInMetrics } from "./time-spent.ts";

const WAL = "etcd_disk_wal_fsync_duration_seconds";
const COMMITS = "etcd_disk_backend_commit_duration_seconds";

/** The figures of a run of one second, in which a histogram has observed these durations. */
function observed(name: string, seconds: readonly number[], pausesSeconds: readonly number[]) {
  const of = (all: readonly number[]) => (sample: string) => {
    if (!sample.startsWith(name)) return undefined;
    if (sample.endsWith("_sum")) return all.reduce((sum, one) => sum + one, 0);
    const bound = Number(/le="(.*)"/.exec(sample)?.[1] ?? Number.POSITIVE_INFINITY);
    return all.filter((one) => one <= bound).length;
  };
  const times = { seconds: 1, wholeSeconds: 1, callSeconds: 1, pausesSeconds };
  return timeInMetrics({ ...times, before: of([5]), after: of([5, ...seconds]) });
}

describe("the time in a member's metrics", () => {
  it("leaves out the pauses during which a commit was in flight, and no others", () => {
    const { commits } = observed(COMMITS, [0.05, 0.05, 0.35, 2.05], [0.3, 2, 0.3, 0.3]);
    expect(commits).toEqual({ count: 4, share: expect.closeTo(0.2), meanMs: expect.closeTo(50) });
  });

  it("tells a sync that spans a pause from syncs that are as long as the pauses", () => {
    expect(observed(WAL, [...Array(19).fill(0.01), 3.01], [3, 0.1]).walSyncs!.share).toBeCloseTo(
      0.2,
    );
    expect(
      observed(WAL, [0.05, 0.05, 0.05, 0.05, 0.07, 0.07], [0.1, 0.1]).walSyncs!.share,
    ).toBeCloseTo(0.34);
  });

  it("has no figure for commits that can't be told from the pauses", () => {
    expect(observed(COMMITS, [0.07, 0.07], [0.1, 0.1]).commits).toBeUndefined();
  });

  it("has no figure for a metric that the server lacks", () => {
    const { walSyncs: _, ...rest } = observed(WAL, [0.1], []);
    expect(rest).toEqual({ seconds: 1 });
  });
});

it("marks the times after the warm-up at which a compaction began or worked", () => {
  const reading = (compacted: number, batches: number) =>
    storeReading((name) => {
      if (name.endsWith("compact_revision")) return compacted;
      return name.endsWith("_count") ? batches : name.includes("current") ? 90 : 70;
    });
  const none = storeReading(() => undefined);
  const values = [reading(0, 0), reading(0, 0), reading(9, 0), reading(9, 2), none, reading(9, 2)];
  const points = storePoints(
    values.map((value, i) => ({ atMs: 1000 * i, value })),
    1000,
  );
  expect(points[0]).toEqual({ atMs: 0, sizeBytes: 70, lagRevisions: 20, isCompacting: false });
  expect(points.map(({ isCompacting }) => isCompacting)).toEqual([false, true, true, false]);
});
