import { expect, test } from "vitest";
import { RecordSizes } from "../../record/record-sizes.ts";
import { isCheckpointDue, isDueBeforeStop, type Standing } from "./due-work.ts";

/** A store without a checkpoint. */
function standingOf({ count, bytesEach }: { count: number; bytesEach: number }): Standing {
  const totalPut = { count, bytes: count * bytesEach };
  const sizes = Object.create(RecordSizes.prototype, {
    totalPut: { value: totalPut },
    heldBytes: { value: totalPut.bytes },
    heldCount: { value: count },
  });
  const none = { checkpointBytes: 0, checkpointPut: { count: 0, bytes: 0 }, notesBytes: 0 };
  return { sizes, ...none, delta: undefined, options: {} };
}

test("small records make a checkpoint due by their number", () => {
  expect(isCheckpointDue(standingOf({ count: 1_000_000, bytesEach: 70 }))).toBe(false);
  expect(isCheckpointDue(standingOf({ count: 1_100_000, bytesEach: 70 }))).toBe(true);
});

test("small records make no checkpoint due while the last one is large in comparison", () => {
  const standing = standingOf({ count: 1_100_000, bytesEach: 70 });
  expect(isCheckpointDue({ ...standing, checkpointBytes: 300e6 })).toBe(false);
});

test("a stop writes a checkpoint of many small keys, and none of few", () => {
  expect(isDueBeforeStop(standingOf({ count: 500_000, bytesEach: 70 }), 500_000)).toBe(true);
  expect(isDueBeforeStop(standingOf({ count: 50_000, bytesEach: 70 }), 50_000)).toBe(false);
});

test("a stop begins no checkpoint whose past revisions alone would outlast it", () => {
  expect(isDueBeforeStop(standingOf({ count: 80_000_000, bytesEach: 70 }), 1_000)).toBe(false);
});
