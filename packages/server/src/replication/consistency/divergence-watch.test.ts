import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { AppliedHistory } from "../../data-dir/history/applied-history.ts";
import { entryOf } from "../../data-dir/history/test-support.ts";
import { findOutvote, firstDifference } from "./divergence-watch.ts";

const TERM_ENTRIES = 5_000;

/** The samples of a member that has applied `entries`, and the one at `wrongAt` differently. */
function samplesOf(entries: number, wrongAt = 0) {
  const empty = { index: 0, origin: undefined, epochs: [] };
  const history = new AppliedHistory(new SimulatedClock(), empty);
  for (let index = 1; index <= entries; index++) {
    history.applying(entryOf({ index, term: 2 + Math.floor(index / TERM_ENTRIES) }), index);
    history.sum.restart(history.sum.value + (index === wrongAt ? 0 : index));
  }
  return history.samples();
}

test.each([0, 1, 7, 100, 999])("members that are %i entries apart find a difference", (apart) => {
  for (const wrongAt of [1, 64, 333, TERM_ENTRIES - 1]) {
    const entries = wrongAt + 4 * apart;
    const right = samplesOf(entries + apart);
    expect(firstDifference(samplesOf(entries), right)).toBeUndefined();
    expect(firstDifference(samplesOf(entries, wrongAt), right)).toBeGreaterThanOrEqual(wrongAt);
  }
});

test.each([0, 3])("a member without a sum borrows one that is %i entries ahead", (ahead) => {
  const empty = { index: 0, origin: undefined, epochs: [] };
  const apply = (history: AppliedHistory, last: number, wrongAt = 0) => {
    for (let index = history.index + 1; index <= last; index++) {
      history.applying(entryOf({ index, term: 2 }), index);
      history.sum.restart(history.sum.value + (index === wrongAt ? 0 : index));
    }
  };
  for (const wrongAt of [0, 15]) {
    const lender = new AppliedHistory(new SimulatedClock(), empty);
    const moved = new AppliedHistory(new SimulatedClock(), empty);
    moved.replace({ index: 10, term: 2 }, undefined);
    apply(lender, 9);
    moved.borrowSum(lender.build());
    apply(lender, 10 + ahead);
    moved.borrowSum(lender.build());
    apply(lender, 20);
    apply(moved, 20, wrongAt);
    const found = firstDifference(moved.samples({ withBorrowed: true }), lender.samples());
    expect(found).toBe(wrongAt ? 16 : undefined);
    expect([moved.samples(), moved.build().epochs[0]!.sum]).toEqual([[], undefined]);
  }
});

test("only a quorum that agrees outvotes a member", () => {
  const [right, wrong, alsoWrong] = [samplesOf(8), samplesOf(8, 8), samplesOf(8, 7)];
  const among = (...others: (typeof right)[]) =>
    new Map(others.map((samples, i) => [BigInt(i + 1), samples]));
  expect(findOutvote(wrong, among(right, right), 2)).toEqual({ index: 8, members: [1n, 2n] });
  expect(findOutvote(right, among(right, wrong), 2)).toBeUndefined();
  expect(findOutvote(right, among(wrong, alsoWrong), 2)).toBeUndefined();
  expect(findOutvote(wrong, among(right, []), 2)).toBeUndefined();
});
