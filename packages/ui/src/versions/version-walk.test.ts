import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { bytesToBase64 } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { WatchCreateRequest, WatchResponse } from "../api/messages.ts";
import type { KeyValue } from "../api/store.ts";
import { DeletionSearch } from "./deletion-search.ts";
import { VersionWalk } from "./version-walk.ts";

interface Scenario {
  /** The revisions of each life of the key; one that another follows ends with its deletion. */
  readonly lives: readonly (readonly number[])[];
  readonly compacted?: number;
}

/** A key in a store, and the walk through its versions. */
function walkThrough({ lives, compacted = 0 }: Scenario) {
  const versions: KeyValue[] = [];
  const deletions: number[] = [];
  for (const [i, life] of lives.entries()) {
    const puts = i === lives.length - 1 ? life : life.slice(0, -1);
    if (puts !== life) deletions.push(life.at(-1)!);
    for (const [at, modRevision] of puts.entries()) {
      const facts = { createRevision: life[0]!, modRevision, version: at + 1, lease: "0" };
      versions.push({ key: "k", value: `${modRevision}`, ...facts });
    }
  }
  const changes = [...versions.map(({ modRevision }) => modRevision), ...deletions];
  changes.sort((left, right) => left - right);
  const counts = { reads: 0, watches: 0, changes: 0 };
  const store = {
    async get(_key: string, revision: number) {
      counts.reads++;
      if (revision < compacted) {
        const message = "etcdserver: mvcc: required revision has been compacted";
        throw new CallError(Code.outOfRange, message);
      }
      const last = changes.findLast((change) => change <= revision);
      return versions.find(({ modRevision }) => modRevision === last);
    },
  };
  /** As a member does it: up to 1,000 changes in a response, and no end. */
  async function* watch(request: WatchCreateRequest): AsyncGenerator<WatchResponse> {
    const start = Number(request.start_revision);
    expect(start).toBeGreaterThan(0);
    expect(request.key).toBe(bytesToBase64("k"));
    counts.watches++;
    yield { created: true };
    if (start < compacted) {
      yield { canceled: true, compact_revision: String(compacted) };
      return;
    }
    const seen = changes.filter((change) => change >= start);
    for (let i = 0; i < seen.length; i += 1_000) {
      const events = seen.slice(i, i + 1_000).map((revision) => ({
        ...(deletions.includes(revision) ? { type: "DELETE" as const } : {}),
        kv: { mod_revision: String(revision) },
      }));
      counts.changes += events.length;
      yield { events };
    }
    throw new Error("the search waits for a change that never comes");
  }
  const deletionSearch = new DeletionSearch({
    key: "k",
    store,
    watch,
    clock: new SimulatedClock(),
  });
  const walk = new VersionWalk({
    store,
    deletions: deletionSearch,
    key: "k",
    newest: versions.at(-1)!,
  });
  return { walk, counts };
}

const linesOf = ({ lines }: VersionWalk) =>
  lines.value.map(({ kind, revision }) => (kind === "deleted" ? `deleted ${revision}` : revision));

test("all versions of a key are found, until it was created", async () => {
  const { walk, counts } = walkThrough({ lives: [[5, 9, 30]] });
  await walk.start();
  expect(linesOf(walk)).toEqual([30, 9, 5]);
  expect(walk.creation?.createRevision).toBe(5);
  // Whoever only looks at a key makes no member read its log of changes.
  expect([walk.end.value, counts.watches]).toEqual([undefined, 0]);
  await walk.more();
  expect(linesOf(walk)).toEqual([30, 9, 5]);
  expect(walk.end.value).toEqual({ kind: "created" });
});

test("the walk goes on over deletions, however long they are ago", async () => {
  const lives = [[5, 6], [7, 8, 9], [50_000, 50_001, 50_003], [9_000_000]];
  const { walk, counts } = walkThrough({ lives });
  await walk.start();
  expect(linesOf(walk)).toEqual([9_000_000]);
  await walk.more();
  const newer = [9_000_000, "deleted 50003", 50_001, 50_000, "deleted 9", 8, 7, "deleted 6", 5];
  expect(linesOf(walk)).toEqual(newer);
  expect(walk.end.value).toEqual({ kind: "created" });
  expect(walk.error.value).toBeUndefined();
  expect(counts.watches).toBeLessThan(10);
});

test("a deletion behind 100,000 versions is found without reading them", async () => {
  const life = Array.from({ length: 100_001 }, (_, i) => i + 2);
  const { walk, counts } = walkThrough({ lives: [life, [190_000]] });
  await walk.more();
  expect(linesOf(walk).slice(0, 3)).toEqual([190_000, "deleted 100002", 100_001]);
  expect(walk.lines.value).toHaveLength(11);
  expect(counts.watches).toBeLessThan(5);
  expect(counts.changes).toBeLessThan(3_000);
  expect(counts.reads).toBeLessThan(40);
});

test("a short generation of a key behind a long one is not skipped", async () => {
  const life = Array.from({ length: 5_001 }, (_, i) => i + 2);
  const { walk } = walkThrough({ lives: [life, [20_000, 20_001], [25_000, 25_002], [30_000]] });
  await walk.more();
  const newer = [30_000, "deleted 25002", 25_000, "deleted 20001", 20_000, "deleted 5002", 5_001];
  expect(linesOf(walk).slice(0, 7)).toEqual(newer);
});

test("a long list of versions is read in steps, and ends where it is compacted", async () => {
  const life = Array.from({ length: 40 }, (_, i) => 2 * i + 2);
  const { walk } = walkThrough({ lives: [life], compacted: 51 });
  await walk.start();
  expect(walk.lines.value).toHaveLength(11);
  expect(walk.end.value).toBeUndefined();
  await walk.more();
  // What is there at the compacted revision itself can still be read.
  expect(linesOf(walk).at(-1)).toBe(50);
  expect(walk.end.value).toEqual({ kind: "compacted", revision: undefined });
  expect(walk.error.value).toBeUndefined();
});

test("what a compaction took before the creation is named", async () => {
  const { walk } = walkThrough({ lives: [[5, 6], [5_000]], compacted: 300 });
  await walk.more();
  expect(linesOf(walk)).toEqual([5_000]);
  expect(walk.end.value).toEqual({ kind: "compacted", revision: 300 });
});
