import type { mvccpb } from "@kvorum/api";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { watchLimits } from "../limits.ts";
import { FakeOutput } from "../testing/fake-output.ts";
import { createRequest } from "../testing/requests.ts";
import { StreamHarness, useLongEventLog } from "../testing/stream-harness.ts";

let harness: StreamHarness;
let { store, clock, hub, output, stream }: StreamHarness = new StreamHarness();

const create: StreamHarness["create"] = (...asked) => harness.create(...asked);
const settle = () => harness.settle();
const sent = () => harness.sent();

beforeEach(() => {
  useLongEventLog();
  harness = new StreamHarness();
  ({ store, clock, hub, output, stream } = harness);
});

describe("past events", () => {
  it("comes in one response with the current revision, then live events", async () => {
    for (const value of ["1", "2", "3"]) store.put("a", value);
    create("a", { startRevision: 3 });
    expect(await sent()).toEqual(["0@4: a=2, a=3"]);
    store.put("a", "4");
    expect(await sent()).toEqual(["0@5: a=4"]);
  });

  it("is read once for watchers of one place, at most 1,000 revisions at a time", async () => {
    store.put("a", "first");
    for (let i = 0; i < 1_500; i++) store.put("b", "x");
    store.put("a", "last");
    for (let i = 0; i < 600; i++) stream.create(createRequest("a", { startRevision: 1 }));
    output.take();
    expect(await settle()).toBe(2);
    const values = output
      .take()
      .map(({ events }) => events.map(({ kv }) => Buffer.from(kv!.value).toString()));
    expect(values).toHaveLength(1_200);
    expect(new Set(values.flat())).toEqual(new Set(["first", "last"]));
  });

  it("comes in responses of at most 1,000 revisions or about 1 MiB", async () => {
    create("keeps the recent revisions in memory");
    for (let i = 0; i < 2_200; i++) store.put("a", `${i}`);
    for (let i = 0; i < 3; i++) store.put("b", "v".repeat(600_000));
    create("a", { startRevision: 2 });
    create("b", { startRevision: 2 });
    await settle();
    expect(store.reads).toEqual([]);
    const responses = output.take();
    const sizes = (id: bigint) =>
      responses.filter(({ watchId }) => watchId === id).map(({ events }) => events.length);
    expect(sizes(1n)).toEqual([1_000, 1_000, 200]);
    expect(sizes(2n)).toEqual([2, 1]);
    const revisions = responses.flatMap(({ watchId, events }) =>
      watchId === 1n ? events.map(({ kv }) => kv!.modRevision) : [],
    );
    expect(revisions).toEqual(Array.from({ length: 2_200 }, (_, i) => i + 2));
  });

  it("comes in several responses a turn, since writes may bring more than one", async () => {
    create("keeps the recent revisions in memory");
    for (let i = 0; i < 3_000; i++) store.put("a", "v");
    create("a", { startRevision: 2 });
    let inFirstTurn: unknown[] = [];
    clock.soon(() => {
      inFirstTurn = output.take();
    });
    await settle();
    expect(inFirstTurn).toHaveLength(3);
  });

  it("has in each header the revision behind which a client may resume", async () => {
    store.put("a", "first");
    for (let i = 0; i < 1_500; i++) store.put("b", "x");
    store.put("a", "last");
    store.put("b", "x");
    create("a", { startRevision: 2 });
    expect(await sent()).toEqual(["0@1001: a=first", "0@1504: a=last"]);
  });

  it("joins no long revision to others, as their sum may be too much for the client", async () => {
    for (const bytes of [400_000, 400_000, 3_500_000, 1]) store.put("a", "v".repeat(bytes));
    create("a", { startRevision: 2 });
    await settle();
    const responses = output.take().map(({ header, events }) => [header!.revision, events.length]);
    expect(responses).toEqual([
      [3, 2],
      [4, 1],
      [5, 1],
    ]);
  });

  it("is completed by what is written while it is read", async () => {
    store.put("a", "1");
    create("a", { startRevision: 2 });
    clock.runSoon();
    expect(store.reads).toHaveLength(1);
    const read = store.reads.shift()!;
    read.run();
    store.put("a", "2");
    await new Promise((resolve) => setImmediate(resolve));
    expect(await sent()).toEqual(["0@3: a=1, a=2"]);
    expect(hub.counters.slowWatchers).toBe(0);
  });

  it("is tried again after a failure", async () => {
    store.put("a", "1");
    create("a", { startRevision: 2 });
    clock.runSoon();
    store.reads.shift()!.fail(new Error("disk"));
    await settle();
    expect(harness.errors).toEqual([new Error("disk")]);
    clock.advance(watchLimits.resyncPeriodMs);
    expect(await sent()).toEqual(["0@2: a=1"]);
  });

  it("that is compacted ends the watcher, whose id stays taken until it is canceled", async () => {
    for (const value of ["1", "2", "3"]) store.put("a", value);
    store.compact(3);
    expect(create("a", { startRevision: 3 })?.created).toBe(true);
    expect(create("a", { startRevision: 2, watchId: 9n })?.created).toBe(true);
    await settle();
    const [compacted, events] = output.take();
    expect(compacted).toMatchObject({ watchId: 9n, canceled: true, compactRevision: 3 });
    expect(compacted).toMatchObject({ created: false, cancelReason: "", events: [] });
    expect(compacted!.header).toMatchObject({ clusterId: 1n, revision: 0 });
    expect(events?.watchId).toBe(0n);
    expect(create("a", { watchId: 9n })?.canceled).toBe(true);
    stream.requestProgress();
    expect(output.take()).toEqual([]);
    stream.cancel(9n);
    expect(output.take()).toMatchObject([{ watchId: 9n, canceled: true, compactRevision: 0 }]);
    expect(create("a", { watchId: 9n })?.canceled).toBe(false);
  });
});

describe("watchers at many places among many past revisions", () => {
  const REVISIONS = 30_000;
  const OTHER = 100;

  beforeEach(() => {
    for (let i = 0; i < REVISIONS; i++) store.put(`k${i % OTHER}`, "");
    store.put("a", "last");
  });

  it("need no read of it where the index finds their events", async () => {
    store.indexedRevisions = () => REVISIONS;
    for (let i = 0; i < 20; i++) create(`k${i}`, { startRevision: 2 + i * 1_000 });
    expect(await settle()).toBe(0);
    const counts = output.take().map(({ events }) => events.length);
    expect(counts).toEqual(Array.from({ length: 20 }, (_, i) => (REVISIONS - i * 1_000) / OTHER));
    expect(hub.counters.slowWatchers).toBe(0);
  });

  it("share what the index has found for the same keys", async () => {
    store.indexedRevisions = vi.fn(() => REVISIONS);
    for (let i = 0; i < 2_000; i++) create("a", { startRevision: 2 + i });
    await settle();
    expect(output.take()).toHaveLength(2_000);
    expect(vi.mocked(store.indexedRevisions).mock.calls.length).toBeLessThanOrEqual(2);
  });

  it("ask the index again some time after it was of no use", async () => {
    store.indexedRevisions = vi.fn().mockReturnValueOnce(undefined).mockReturnValue(REVISIONS);
    create("a", { startRevision: 2 });
    const { scannedRevisionsMin, revisionsPerBatchMax } = watchLimits;
    expect(await settle()).toBe(scannedRevisionsMin / revisionsPerBatchMax);
    expect(await sent()).toEqual([`0@${REVISIONS + 2}: a=last`]);
  });

  it("read it when the index fails", async () => {
    store.indexedRevisions = () => {
      throw new Error("disk");
    };
    create("a", { startRevision: REVISIONS });
    expect(await sent()).toEqual([`0@${REVISIONS + 2}: a=last`]);
    expect(harness.errors).toEqual([new Error("disk")]);
  });

  it("have it read about twice, not once from each place", async () => {
    for (let i = 0; i < 29; i++) create("a", { startRevision: 2 + i * 1_001 });
    expect(await settle()).toBeLessThanOrEqual((2 * REVISIONS) / 1_000 + 2);
    expect(output.take()).toHaveLength(29);
  });

  it("are not held up by another stream that is far behind", async () => {
    const near = new FakeOutput();
    create("a", { startRevision: 2 });
    harness.open(near).create(createRequest("a", { startRevision: REVISIONS - 1_500 }));
    const spy = vi.spyOn(store, "pastEvents");
    let reads = 0;
    near.onResponse = () => {
      reads = spy.mock.calls.length;
    };
    await settle();
    expect(near.take().flatMap(({ events }) => events)).toHaveLength(1);
    expect(reads).toBeLessThanOrEqual(4);
  });
});

describe("a slow output", () => {
  it("gets what its bounded queue kept, as if it had never been slow", async () => {
    create("a");
    output.isBlocked = true;
    for (let i = 0; i < 50; i++) store.put("a", `${i}`);
    const first = await sent();
    store.put("a", "last");
    expect(await sent()).toEqual([]);
    output.isBlocked = false;
    stream.drained();
    expect([...first, ...(await sent())]).toHaveLength(51);
    expect(hub.counters).toMatchObject({ slowWatchers: 0, pendingEvents: 0, eventsSent: 51 });
  });

  it("makes its watchers fall behind past the bound, and nobody else's", async () => {
    const other = new FakeOutput();
    harness.open(other).create(createRequest("a"));
    create("a");
    output.isBlocked = true;
    store.put("a", "0");
    await settle();
    for (let i = 1; i <= 2 * watchLimits.deliveriesMax; i++) store.put("a", `${i}`);
    await settle();
    expect(hub.counters).toMatchObject({ slowWatchers: 1, pendingEvents: 0 });
    expect(other.take()).toHaveLength(2 * watchLimits.deliveriesMax + 2);
    output.take();
    output.isBlocked = false;
    stream.drained();
    await settle();
    const caughtUp = output.take();
    const missed = 2 * watchLimits.deliveriesMax;
    expect(caughtUp).toHaveLength(Math.ceil(missed / watchLimits.revisionsPerBatchMax));
    expect(caughtUp.reduce((count, { events }) => count + events.length, 0)).toBe(missed);
    expect(hub.counters.slowWatchers).toBe(0);
    expect(store.reads).toEqual([]);
  });

  describe("with many watchers behind", () => {
    const WATCHERS = 6;
    /** The revision of the second large value. */
    const LARGE = 4;
    const value = "v".repeat(watchLimits.deliveryBytesMax);

    beforeEach(async () => {
      store.put("a", value);
      for (let i = 0; i < WATCHERS; i++) create("a", { prevKv: true });
      output.isBlocked = true;
      store.put("a", "between");
      await settle();
      store.put("a", value);
      for (let i = 0; i < watchLimits.burstDeliveriesMax; i++) store.put("a", "later");
      expect(hub.counters.slowWatchers).toBe(WATCHERS);
      output.take();
    });

    /** Takes a little at a time, until `isEnough`. */
    async function drain(isEnough: (events: readonly mvccpb.Event[]) => boolean) {
      output.accepts = () => false;
      const events: mvccpb.Event[] = [];
      for (let i = 0; i < 100 && !isEnough(events); i++) {
        output.isBlocked = false;
        stream.drained();
        await settle();
        events.push(...output.take().flatMap((response) => response.events));
      }
      expect(isEnough(events)).toBe(true);
      return events.filter(({ kv }) => kv!.modRevision === LARGE);
    }
    const haveAll = () => hub.counters.slowWatchers === 0 && hub.counters.pendingEvents === 0;

    it("has what they missed made once", async () => {
      const lookUp = vi.spyOn(store, "keyValueAt");
      expect(await drain(haveAll)).toHaveLength(WATCHERS);
      const revisions = lookUp.mock.calls.map(([, revision]) => revision);
      expect(revisions).toHaveLength(new Set(revisions).size);
    });

    it("tells no previous value that was compacted meanwhile", async () => {
      const before = await drain((events) => events.some(({ kv }) => kv!.modRevision === LARGE));
      expect(before[0]!.prevKv).toBeDefined();
      store.compact(LARGE);
      const after = await drain(haveAll);
      expect(after.at(-1)!.prevKv).toBeUndefined();
    });
  });

  it("that is overtaken by compaction gets the compacted response", async () => {
    create("a");
    output.isBlocked = true;
    store.put("a", "0");
    await settle();
    for (let i = 0; i < 2 * watchLimits.deliveriesMax; i++) store.put("a", `${i}`);
    store.compact(store.currentRevision);
    output.take();
    output.isBlocked = false;
    stream.drained();
    await settle();
    const compactRevision = 2 * watchLimits.deliveriesMax + 2;
    expect(output.take()).toMatchObject([{ watchId: 0n, canceled: true, compactRevision }]);
  });
});

describe("reset", () => {
  it("sends synced watchers to the past events of the new content", async () => {
    create("a");
    create("a", { startRevision: 5 });
    store.put("a", "2");
    store.apply([{ type: "put", key: "a", value: "3" }], { silent: true });
    store.apply([{ type: "put", key: "a", value: "4" }], { silent: true });
    store.apply([{ type: "put", key: "a", value: "5" }], { silent: true });
    hub.reset();
    store.put("a", "6");
    expect(await sent()).toEqual(["0@2: a=2", "1@6: a=5, a=6", "0@6: a=3, a=4, a=5, a=6"]);
  });
});

it("goes on after an output that was blocked has taken a full queue at once", async () => {
  // With a watcher, the log in memory keeps these revisions.
  create("other");
  store.put("a", "v".repeat(100_000));
  for (let i = 0; i < 4; i++) store.put("b", "v".repeat(600_000));
  create("a", { startRevision: 2 });
  create("b", { startRevision: 2 });
  output.accepts = () => false;
  await settle();
  output.accepts = () => true;
  output.isBlocked = false;
  stream.drained();
  await settle();
  const events = output.take().flatMap((response) => response.events);
  expect(events.map(({ kv }) => kv!.modRevision)).toEqual([2, 3, 4, 5, 6]);
});

describe("a client that takes one response at a time", () => {
  /** Four watchers, each three responses behind. */
  beforeEach(() => {
    for (let i = 0; i < 7; i++) store.put("a", "v".repeat(300_000));
    for (let i = 0; i < 4; i++) create("a", { startRevision: 3, prevKv: true });
    output.accepts = () => false;
  });

  /** @returns how often past events were read for them */
  async function take(responses: number): Promise<number> {
    let reads = 0;
    for (let i = 0; i < responses; i++) {
      stream.drained();
      reads += await settle();
    }
    return reads;
  }

  it("has past events read once, and each event encoded once", async () => {
    const write = vi.spyOn(output, "write");
    expect(await take(12)).toBe(1);
    expect(output.take().flatMap(({ events }) => events)).toHaveLength(24);
    const parts = write.mock.calls.flatMap(([some]) => some);
    expect(new Set(parts.filter(({ length }) => length > 1_000)).size).toBe(6);
  });

  it("has nothing kept for it when it stops reading", async () => {
    await take(2);
    clock.advance(2 * watchLimits.sliceIdleMs);
    expect(await take(1)).toBe(1);
  });

  it("gets no previous value that was compacted meanwhile", async () => {
    await take(1);
    store.compact(3);
    await take(11);
    const events = output.take().flatMap((response) => response.events);
    const first = events.filter(({ kv }) => kv!.modRevision === 3);
    expect(first.map(({ prevKv }) => prevKv !== undefined)).toEqual([true, false, false, false]);
  });
});

describe("a stream that its output closes", () => {
  it("during a cancel takes no other stream's watcher along", async () => {
    create("k");
    const closing = new FakeOutput();
    const other = harness.open(closing);
    other.create(createRequest("k"));
    store.put("k", "1");
    closing.onResponse = () => other.close();
    other.cancel(0n);
    store.put("k", "2");
    expect((await sent()).join()).toContain("k=2");
  });

  it("during a create leaves no watcher behind", () => {
    store.put("k", "1");
    output.onResponse = () => stream.close();
    stream.create(createRequest("k", { startRevision: 1 }));
    expect(hub.counters).toMatchObject({ watchers: 0, slowWatchers: 0 });
  });
});
