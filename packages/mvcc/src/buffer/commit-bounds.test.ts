import type { Capabilities } from "@kvorum/backends";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { SlabPool } from "../record/record-arena.ts";
import { CommitBounds } from "./commit-bounds.ts";
import { WriteGeneration } from "./write-generation.ts";

const MIB = 2 ** 20;

const generation = () => new WriteGeneration(new SlabPool());
const boundsOf = (costlyCommits: boolean, bufferMib = 64, share = 1) =>
  new CommitBounds({ costlyCommits, deletedBytesMax: 6 * MIB } as Capabilities, bufferMib * MIB, {
    value: share,
  });

test.each([
  { isCostly: false, bufferMib: 64, commitMib: 4 },
  { isCostly: true, bufferMib: 64, commitMib: 8 },
  { isCostly: true, bufferMib: 640, commitMib: 8 },
  { isCostly: true, bufferMib: 16, commitMib: 4 },
])("costly commits are larger where the memory allows it: %j", (each) => {
  const bounds = boundsOf(each.isCostly, each.bufferMib);
  const active = generation();
  while (!bounds.isFull(active)) active.addRecord(active.ops + 1, 0, MIB, false);
  expect(active.ops).toBe(each.commitMib);
});

test.each([
  { isCostly: false, recordBytes: 100, steps: 1 },
  { isCostly: true, recordBytes: 100, steps: 3 },
  { isCostly: true, recordBytes: 5_000, steps: 2 },
  { isCostly: true, recordBytes: 15_000, steps: 1 },
])("behind a backlog a commit takes a few steps of a compaction: %j", (each) => {
  const bounds = boundsOf(each.isCostly);
  const active = generation();
  const unsettled = [generation(), generation(), active];
  expect(bounds.takesDeletions(unsettled)).toBe(false);
  do {
    for (let i = 0; i < limits.compactionStepRecords; i++) active.deleteRecord(1, i, false);
    active.deletedBytes = active.deletions * each.recordBytes;
  } while (bounds.takesDeletions(unsettled));
  expect(active.deletions).toBe(each.steps * limits.compactionStepRecords);
});

test.each([
  { puts: 0, putBytes: 0, share: 0.1 },
  { puts: 100, putBytes: 1, share: 0.4 },
  { puts: 1, putBytes: 1.5 * MIB, share: 0.5 },
  { puts: 1_000, putBytes: 1, share: 1 },
])("with a small share deletions still outrun the writes: %j", ({ puts, putBytes, share }) => {
  const bounds = boundsOf(true, 64, 0.1);
  const settled = generation();
  for (let i = 1; i <= puts; i++) settled.addRecord(i, 0, putBytes, false);
  for (let i = 0; i < 200; i++) bounds.noteCommit(settled);
  expect(bounds.deletionStep / limits.compactionStepRecords).toBeCloseTo(share);
  const active = generation();
  while (!bounds.isFull(active)) active.deletedBytes += 1_000;
  expect(active.deletedBytes / (6 * MIB)).toBeCloseTo(share);
});

test.each([
  [{ deletedBytesMax: MIB }, false],
  [{}, true],
])("a small share ends a trickle sooner where writes scatter: %j", (capabilities, isSmallBatch) => {
  const bounds = new CommitBounds(capabilities as Capabilities, 64 * MIB, { value: 0.25 });
  const active = generation();
  active.addRecord(1, 0, limits.commitTrickleBytes / 2, false);
  expect(bounds.isSmallBatch(active)).toBe(isSmallBatch);
});
