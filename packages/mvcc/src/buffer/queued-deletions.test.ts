import { nodeClock } from "@kvorum/base/node";
import { afterEach, expect, test, vi } from "vitest";
import { CompactionPace } from "../compaction/compaction-pace.ts";
import { limits } from "../limits.ts";
import { ManualBackend, turns } from "../testing/manual-backend.ts";
import { openStore } from "../testing/open-store.ts";
import { putOf } from "../testing/requests.ts";
import { BufferedBackend } from "./buffered-backend.ts";

const STEPS = 12;
const DEAD = STEPS * limits.compactionStepRecords;
const VALUE = "v".repeat(1_000);
const STEP_BYTES = limits.compactionStepRecords * VALUE.length;

afterEach(() => vi.restoreAllMocks());

test.each([
  { blindDeletes: false, skipsPauses: false, queued: 2 },
  { blindDeletes: false, skipsPauses: true, queued: limits.urgentDeletions.commits },
  { blindDeletes: true, skipsPauses: false, queued: STEPS },
])("commits of deletions queue up: %j", async ({ blindDeletes, skipsPauses, queued }) => {
  vi.spyOn(CompactionPace.prototype, "skipsPauses", "get").mockReturnValue(skipsPauses);
  const manual = await ManualBackend.open();
  const backend = {
    ...manual.backend,
    capabilities: { ...manual.backend.capabilities, deletedBytesMax: STEP_BYTES, blindDeletes },
  };
  const slow = await openStore({ buffer: { backend }, store: { compactionBatchLimit: 1e6 } });
  for (let i = 0; i <= DEAD; i++) slow.store.put(putOf("a", VALUE));
  const flushed = slow.buffered.flush();
  for (await turns(); manual.inFlight > 0; await turns()) await manual.settle();
  await flushed;
  let isDone = false;
  void slow.store
    .compact(slow.store.currentRevision)
    .done.then(() => slow.close())
    .then(() => {
      isDone = true;
    });
  let commitsMax = 0;
  while (!isDone) {
    await turns(50);
    commitsMax = Math.max(commitsMax, slow.buffered.unsettled().length - 1);
    if (manual.inFlight > 0) await manual.settle();
  }
  expect(slow.store.counters.compactedRecords).toBe(DEAD);
  expect(commitsMax).toBe(queued);
});

test.each([
  { logMs: 1, skipsPauses: false, isSmall: false },
  { logMs: 100, skipsPauses: false, isSmall: true },
  { logMs: 100, skipsPauses: true, isSmall: false },
])("a compaction's commits shrink while they delay the log: %j", async (each) => {
  vi.spyOn(CompactionPace.prototype, "skipsPauses", "get").mockReturnValue(each.skipsPauses);
  const manual = await ManualBackend.open();
  const capabilities = { ...manual.backend.capabilities, deletedBytesMax: STEP_BYTES };
  const { store, buffered, close } = await openStore({
    buffer: { backend: { ...manual.backend, capabilities } },
  });
  buffered.scaler.logWritten(1);
  for (let i = 0; i <= DEAD; i++) store.put(putOf("a", VALUE));
  const done = vi.fn();
  void store.compact(store.currentRevision).done.then(close).then(done);
  let commits = 0;
  for (; done.mock.calls.length === 0; await turns()) {
    if (manual.inFlight === 0) continue;
    buffered.scaler.logWritten(each.logMs);
    commits++;
    await manual.settle();
  }
  expect(store.counters.compactedRecords).toBe(DEAD);
  expect(commits > 4 * STEPS).toBe(each.isSmall);
});

test("deletions have a part in each commit, however many writes keep waiting", async () => {
  const manual = await ManualBackend.open();
  const { store, buffered, close } = await openStore({ buffer: { backend: manual.backend } });
  for (let i = 0; i < 3; i++) {
    store.put(putOf("a", "1".repeat(limits.commitBytesMax)));
    await turns();
  }
  const room = vi.fn();
  void buffered.throttleDeletions().then(room);
  await turns();
  expect(room).not.toHaveBeenCalled();
  await manual.settle();
  await turns();
  expect([room.mock.calls.length, buffered.unsettled().length - 1]).toEqual([1, 2]);
  const closed = close();
  for (; manual.inFlight > 0; await turns()) await manual.settle();
  await closed;
});

test("the engine learns the size of deleted records once it has committed them", async () => {
  const manual = await ManualBackend.open();
  const notes: unknown[] = [];
  const backend = { ...manual.backend, noteDeleted: (note: unknown) => void notes.push(note) };
  const store = new BufferedBackend({
    backend,
    clock: nodeClock,
    onFault: () => expect.unreachable(),
  });
  for (const main of [1, 2, 3]) store.putRecord(main, 0, Buffer.alloc(83), false);
  await Promise.all([store.flush(), turns().then(() => manual.settle())]);
  store.deleteRecord(1, 0, false);
  const flushed = store.flush();
  await turns();
  expect(notes).toEqual([{ bytes: 0, leftBytes: 300 }]);
  await Promise.all([flushed, manual.settle()]);
  expect(notes[1]).toEqual({ bytes: 100, leftBytes: 200 });
});
