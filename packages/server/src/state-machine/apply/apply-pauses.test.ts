import { encodeProposal, etcdserverpb, ProposalField } from "@kvorum/api";
import { loadEngine } from "@kvorum/backends";
import { SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BufferedBackend, mvccLimits } from "@kvorum/mvcc";
import { EntryType } from "@kvorum/raft";
import { expect, test, vi } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import type { OpenedStore } from "../store/open-store.ts";
import { ApplyLoop } from "./apply-loop.ts";
import { applyPauses, outrunsCompactions } from "./apply-pauses.ts";

const UNLIMITED = { storeBytesMax: Infinity };

test("a backlog of large entries reaches the engine in commits of the usual size", async () => {
  const backend = await (await loadEngine("memory")).open({ directory: "" });
  const commits: number[] = [];
  const common = { clock: nodeClock, onFault: vi.fn() };
  const committed = ({ ops }: { ops: number }) => void commits.push(ops);
  const buffered = new BufferedBackend({ ...common, backend, meter: { committed } });
  const value = Buffer.alloc(mvccLimits.commitBytesMax / 4);
  const loop = new ApplyLoop({
    prepare: () => true,
    ...common,
    consistentIndex: 0,
    consistentTerm: 1,
    takeOwner: vi.fn(),
    applyConfChange: vi.fn(),
    onEmptyEntry: vi.fn(),
    onEntry: vi.fn(),
    onApplied: vi.fn(),
    onOutcome: vi.fn(),
    ...applyPauses(
      { buffered, watchHub: { isWatched: false } } as OpenedStore,
      UNLIMITED,
      () => true,
    ),
    apply(_proposal, index) {
      buffered.putRecord(index, 0, value, false);
      return { kind: "none" };
    },
  });
  const [memory, id] = [{ take: Buffer.allocUnsafe }, { high: 1, low: 1 }];
  const data = encodeProposal(memory, id, ProposalField.compaction, new Uint8Array());
  for (let first = 1; first <= 18; first += 6) {
    const entry = { type: EntryType.Normal, term: 1, data };
    loop.push(Array.from({ length: 6 }, (_, i) => ({ ...entry, index: first + i })));
  }
  await vi.waitUntil(() => loop.appliedIndex === 18);
  await buffered.close();
  expect(Math.max(...commits)).toBeLessThanOrEqual(4);
  expect(commits.reduce((sum, ops) => sum + ops)).toBe(18);
});

test("entries pause briefly long before the write buffer is full", async () => {
  const backend = await (await loadEngine("memory")).open({ directory: "" });
  backend.commit = () => new Promise(() => {});
  const clock = new SimulatedClock();
  const buffered = new BufferedBackend({ backend, clock, onFault: vi.fn() });
  const { underPressure } = applyPauses({ buffered } as OpenedStore, UNLIMITED, () => true);
  const value = Buffer.alloc(2 ** 20);
  for (let main = 1; !underPressure(0); main++) buffered.putRecord(main, 0, value, false);
  expect(buffered.bufferedBytes).toBeLessThan(mvccLimits.bufferedBytesPressure / 2);
  clock.advance(10);
  expect(underPressure(0)).toBe(false);
});

test.each([
  { isWatched: true, isOwn: true, inFirstTurn: 2 },
  { isWatched: true, isOwn: false, inFirstTurn: 6 },
  { isWatched: false, isOwn: true, inFirstTurn: 6 },
])(
  "a member's own writers leave turns to its watchers: %j",
  ({ isWatched, isOwn, inFirstTurn }) => {
    const clock = new SimulatedClock();
    const opened = { buffered: { mustWritesWait: () => false }, watchHub: { isWatched } };
    const loop = new ApplyLoop({
      prepare: () => true,
      clock,
      consistentIndex: 0,
      consistentTerm: 1,
      apply: vi.fn(),
      onFault: vi.fn(),
      applyConfChange: vi.fn(),
      onEmptyEntry: vi.fn(),
      onEntry: vi.fn(),
      onApplied: vi.fn(),
      onOutcome: vi.fn(),
      ...applyPauses(opened as OpenedStore, UNLIMITED, () => true),
      takeOwner: () => (isOwn ? { applied: vi.fn(), failed: vi.fn() } : undefined),
    });
    const { PutRequest } = etcdserverpb;
    const value = Buffer.alloc(serverLimits.watchedTurnBytesMax / 2);
    const put = PutRequest.encode(PutRequest.create({ key: Buffer.from("k"), value })).finish();
    const data = encodeProposal(
      { take: Buffer.allocUnsafe },
      { high: 1, low: 1 },
      ProposalField.put,
      put,
    );
    loop.push(
      [1, 2, 3, 4, 5, 6].map((index) => ({ type: EntryType.Normal, term: 1, index, data })),
    );
    expect(loop.appliedIndex).toBe(inFirstTurn);
    clock.advance(1);
    expect(loop.appliedIndex).toBe(6);
  },
);

test.each([
  ["a backlog that reaches the quota waits", { queued: 20 }, true],
  ["a follower that is up to date goes on", { queued: 1 }, false],
  ["nothing waits without a compaction", { queued: 20, isCompacting: false }, false],
  ["a backlog waits in a store that is full already", { queued: 20, quota: 70 }, true],
  ["a few entries don't wait in such a store", { queued: 1, quota: 70 }, false],
  ["nothing waits without a quota", { queued: 20, quota: Infinity }, false],
])("outrunsCompactions: %s", (_, given, waits) => {
  const { queued, isCompacting, quota } = { isCompacting: true, quota: 100, ...given };
  const lift: () => void = vi.fn();
  const buffered = { stat: () => ({ sizeInUseBytes: 80 }), bufferedBytes: 1, scaler: { lift } };
  const expediteCompaction: () => void = vi.fn();
  const opened = { store: { isCompacting, expediteCompaction }, buffered } as OpenedStore;
  expect(outrunsCompactions(opened, quota, queued)).toBe(waits);
  expect(expediteCompaction).toHaveBeenCalledTimes(waits ? 1 : 0);
  expect(lift).toHaveBeenCalledTimes(waits ? 1 : 0);
});
