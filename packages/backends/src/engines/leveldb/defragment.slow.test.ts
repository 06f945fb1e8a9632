import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { ClassicLevel } from "classic-level";
import { afterAll, beforeEach, expect, test, vi } from "vitest";
import type { FastBackend } from "../../port/fast-paths.ts";
import type { DefragmentProgress, Op } from "../../port/port.ts";
import { Defragmentation } from "../../shared/lifecycle/defragmentation.ts";
import { boundsOfParts, type DefragmentHost, defragment, reclaim } from "./defragment.ts";
import { engine } from "./engine.ts";
import type { Backlog } from "./format/backlog.ts";
import { readLogs } from "./format/log-cursor.ts";
import { Manifest } from "./format/manifest.ts";
import type { StoredRange } from "./format/record-cursor.ts";
import { unusedShare } from "./format/unused-share.ts";
import type { LiveFiles } from "./format/version-edit.ts";
import { FIRST_KEY, LAST_KEY, storedKey } from "./key-codec.ts";
import type { LeveldbStore } from "./open-store.ts";
import { settingsOf } from "./settings.ts";

const parent = scratchDirectory("leveldb-defragment");
const directory = join(parent, "store");
const totalBytes = 9_000_000;
/** With LevelDB's own small tables, so that a few megabytes make several. */
const store: LeveldbStore = new ClassicLevel(directory, {
  keyEncoding: "buffer",
  valueEncoding: "buffer",
  writeBufferSize: settingsOf({}).writeBuffer,
});
await store.open();
/** The bounds of what was compacted, and whether commits spanned all keys. */
let compacted: { readonly start: string; readonly end: string; readonly isSpanned: boolean }[] = [];
let isSpanned = false;
/** What the host returns when it is asked for a backlog, from the end; then none. */
let backlogs: Backlog[] = [];
const compactRange = store.compactRange.bind(store);
store.compactRange = async (start: Buffer, end: Buffer) => {
  compacted.push({ start: start.toString("hex"), end: end.toString("hex"), isSpanned });
  await compactRange(start, end);
};

const batch = store.batch();
for (let revision = 1; revision <= 90; revision++) {
  batch.put(storedKey("key", revisionKey(revision, 0)), noise(100_000, revision));
}
batch.put(storedKey("meta", Buffer.from("last")), Buffer.from("value"));
await batch.write();
await store.put(storedKey("key", revisionKey(1, 0)), noise(100_000, 1));
// Tables end where a compaction ends them.
await compactRange(FIRST_KEY, LAST_KEY);
await compactRange(FIRST_KEY, LAST_KEY);

beforeEach(() => {
  compacted = [];
});
afterAll(async () => {
  await store.close();
});

test("the parts cover all keys, and are cut where tables begin", async () => {
  const starts = [...liveFiles().tables.values()]
    .map(({ smallest }) => smallest.toString("hex"))
    .sort();
  expect(starts).toHaveLength(5);
  const progress: DefragmentProgress[] = [];
  await defragment(host(new Defragmentation(directory)), (step) => progress.push(step));
  // The first is for what is in memory.
  expect(compacted.map(({ start }) => start)).toEqual(["00", "00", starts[2], starts[4]]);
  expect(compacted.map(({ end }) => end)).toEqual(["00", starts[2], starts[4], "ff"]);
  expect(compacted.every((part) => part.isSpanned)).toBe(true);
  expect(isSpanned).toBe(false);
  const parts = [0, 3_000_000, 6_000_000, 9_000_000];
  expect(progress).toEqual(parts.map((doneBytes) => ({ doneBytes, totalBytes })));
});

test("a defragmentation pauses only while it is not allowed to hurry", async () => {
  const steps = new Defragmentation(directory);
  const rest = vi.spyOn(steps, "rest");
  const maySkipPauses = () => rest.mock.calls.length === 0;
  await defragment(host(steps), () => {}, maySkipPauses);
  expect(rest.mock.calls.map(([ms]) => ms > 0)).toEqual([false, true]);
});

test("no part begins during a long backlog, and a short one holds none up", async () => {
  const partsMeanwhile: number[] = [];
  const backlog = async (): Promise<Backlog> =>
    partsMeanwhile.push(compacted.length - 1) <= 2 ? "long" : "short";
  await defragment({ ...host(new Defragmentation(directory)), backlog }, () => {});
  expect(partsMeanwhile).toEqual([0, 0, 0, 1, 2]);
});

test("closing the store ends a defragmentation after the current part", async () => {
  const steps = new Defragmentation(directory);
  let ended: Promise<void> | undefined;
  const defragmentation = steps.run(() =>
    defragment(host(steps), () => {
      if (compacted.length === 2) ended = steps.end();
    }),
  );
  await expect(defragmentation).rejects.toMatchObject({ code: "CLOSED" });
  await ended;
  expect(compacted).toHaveLength(3);
  await expect(steps.run(async () => {})).rejects.toMatchObject({ code: "CLOSED" });
});

test("commits reach to the last key as long as it goes on, and no longer", async () => {
  const live = scratchDirectory("live");
  const backend = await engine.open({ directory: live });
  const commit = (key: string): Promise<void> => {
    return backend.commit([{ bucket: "lease", key: Buffer.from(key), value: Buffer.alloc(1) }]);
  };
  // A commit may get into the log that the part's compaction removes, or into the next one.
  const logs = new Map<string, number>();
  const holdLogs = (): void => {
    for (const file of readdirSync(live)) {
      if (file.endsWith(".log") && !logs.has(file)) logs.set(file, openSync(join(live, file), "r"));
    }
  };
  const committed: Promise<void>[] = [];
  await backend.defragment(() => {
    holdLogs();
    committed.push(commit("during"));
  });
  await Promise.all(committed);
  await commit("after");
  const versions = readLogs([...logs].map(([file, fd]) => ({ file, bytes: readFileSync(fd) })));
  for (const fd of logs.values()) closeSync(fd);
  await backend.close();
  versions.sort((a, b) => a.sequence - b.sequence);
  // Progress is told before the only part, and when it is over.
  expect(versions.map((one) => one.batch.toString("latin1", one.keyStart, one.keyEnd))).toEqual([
    "\x07during",
    "\xff",
    // The commit of nothing, which would tell of a compaction that failed.
    "\xff",
    "\x07during",
    "\x07after",
  ]);
});

test("the space of deleted records is given back, where there is much of it", async () => {
  const steps = new Defragmentation(directory);
  await reclaim(host(steps));
  expect(compacted).toEqual([]);
  // Two of three in the first half, and few in the second.
  for (let revision = 1; revision <= 90; revision++) {
    if (revision <= 45 ? revision % 3 === 0 : revision % 15 !== 0) continue;
    await store.del(storedKey("key", revisionKey(revision, 0)));
  }
  const before = tableBytes();
  backlogs = ["none", "short", "long"];
  await reclaim(host(steps));
  expect(backlogs, "LevelDB's own compactions go first").toEqual([]);
  expect(tableBytes()).toBeLessThan(0.75 * before);
  const starts = compacted.filter(({ start, end }) => start !== end).map(({ start }) => start);
  expect(starts).toEqual(["00"]);
  compacted = [];
  await reclaim(host(steps));
  expect(compacted).toEqual([]);
});

test("a store gives the space of deleted records back by itself", async () => {
  const backend = await engine.open({ directory: join(parent, "updated") });
  const value = (revision: number): Buffer => noise(10_000, revision);
  const commit = (from: number, to: number, valueAt: (revision: number) => Buffer | undefined) => {
    return backend.commit(
      Array.from({ length: to - from }, (_, i): Op => {
        return { bucket: "key", key: revisionKey(from + i, 0), value: valueAt(from + i) };
      }),
    );
  };
  for (let from = 0; from < 2_000; from += 200) await commit(from, from + 200, value);
  await commit(0, 20_000, () => undefined);
  await expect.poll(() => backend.stat().sizeBytes).toBeLessThan(5_000_000);
  await backend.close();
});

test("a store reclaims space after few deletions if it is told that their records were large", async () => {
  const place = { directory: join(parent, "large") };
  const bytes = 1_000_000;
  const puts = Array.from({ length: 20 }, (_, i): Op => {
    return { bucket: "key", key: revisionKey(i, 0), value: noise(bytes, i) };
  });
  const filled = await engine.open(place);
  await filled.commit(puts);
  await filled.close();
  const backend: FastBackend = await engine.open(place);
  await backend.commit(puts.map((put) => ({ ...put, value: undefined })));
  backend.noteDeleted!({ bytes: 20 * bytes, leftBytes: 0 });
  await expect.poll(() => backend.stat().sizeBytes).toBeLessThan(5 * bytes);
  await backend.close();
});

test.each([
  ["most", 40, ["00", "20", "28"], false],
  ["little", 3, ["00", "01", "02", "03"], true],
])("with %s of a large store unused, %i parts end at %j", async (_, unused, ends, doesRest) => {
  const steps = new Defragmentation(directory);
  let restedMs = 0;
  steps.rest = async (ms) => {
    restedMs += ms;
  };
  await reclaim({
    ...host(steps),
    totalBytes: 500_000_000,
    backlog: async () => "short",
    cutTables: async () => Array.from({ length: 61 }, (_, i) => Buffer.of(i)),
    unusedShare: async ({ gte }) => Number(gte[0]! < unused),
  });
  expect([compacted.map(({ end }) => end), restedMs > 0]).toEqual([ends, doesRest]);
});

test("a calm pass ends once the store has grown a lot", async () => {
  await reclaim({
    ...host(new Defragmentation(directory)),
    grownBytes: () => (compacted.length < 2 ? 0 : 500_000_000),
    cutTables: async () => [FIRST_KEY, Buffer.of(1), Buffer.of(2), LAST_KEY],
    unusedShare: async () => 0.3,
  });
  expect(compacted.map(({ end }) => end)).toEqual(["00", "01"]);
});

test("several parts are sampled together once the store has grown", async () => {
  const askedByThen: number[] = [];
  let asked = 0;
  await reclaim({
    ...host(new Defragmentation(directory)),
    cutTables: async () => Array.from({ length: 21 }, (_, i) => Buffer.of(i)),
    grownBytes: () => (asked < 2 ? 0 : totalBytes),
    async unusedShare() {
      asked++;
      await Promise.resolve();
      askedByThen.push(asked);
      return 0;
    },
  });
  expect([...new Set(askedByThen)]).toEqual([1, 2, 10, 18, 20]);
});

test("a part is left out when the compaction of another has given its space back", async () => {
  const unusedShare = async () => (compacted.some(({ start, end }) => start !== end) ? 0 : 1);
  const cutTables = async () => [FIRST_KEY, Buffer.of(1), Buffer.of(2), LAST_KEY];
  await reclaim({ ...host(new Defragmentation(directory)), unusedShare, cutTables });
  expect(compacted.map(({ end }) => end)).toEqual(["00", "01"]);
});

test.each([
  ["short", true],
  ["long", false],
] as const)(
  "beside a %s backlog that never ends, parts are compacted: %s",
  async (kind, isDone) => {
    const steps = new Defragmentation(directory);
    let restedMs = 0;
    steps.rest = async (ms) => {
      restedMs += ms;
    };
    const busy = { ...host(steps), unusedShare: async () => 1, backlog: async () => kind };
    await reclaim(busy, () => restedMs < 600_000);
    expect(compacted.some(({ start, end }) => start !== end)).toBe(isDone);
  },
);

test("a defragmentation fails when LevelDB takes no commit behind it", async () => {
  const commitNothing = () => Promise.reject(new Error(`IO error, spanned: ${isSpanned}`));
  const failing = { ...host(new Defragmentation(directory)), commitNothing };
  await expect(defragment(failing, () => {})).rejects.toThrow("IO error, spanned: true");
});

function tableBytes(): number {
  return [...liveFiles().tables.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

function host(steps: Defragmentation): DefragmentHost {
  const spanCommits = async (isOn: boolean): Promise<void> => {
    isSpanned = isOn;
  };
  const cutTables = async (): Promise<Buffer[]> => boundsOfParts(liveFiles(), 3_000_000);
  const unused = async (range: StoredRange): Promise<number> => {
    return unusedShare(store, { directory, tables: liveFiles().tables.values() }, range);
  };
  const backlog = async (): Promise<Backlog> => backlogs.pop() ?? "none";
  return {
    store,
    directory,
    totalBytes,
    steps,
    spanCommits,
    grownBytes: () => 0,
    commitNothing: async () => {},
    cutTables,
    backlog,
    unusedShare: unused,
  };
}

function liveFiles(): LiveFiles {
  const manifest = Manifest.open(directory)!;
  const live = manifest.read();
  manifest.close();
  return live;
}

test("a reclaim that fails is logged, and the store goes on", async () => {
  const warn = vi.fn();
  const live = scratchDirectory("live");
  const backend: FastBackend = await engine.open({ directory: live, warn });
  const check = vi.spyOn(Defragmentation.prototype, "check").mockImplementationOnce(() => {
    throw new Error("EIO");
  });
  try {
    backend.noteDeleted!({ bytes: 1e9, leftBytes: 0 });
    await vi.waitFor(() => expect(warn).toHaveBeenCalled());
    await backend.commit([{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(2) }]);
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/^unused space stays: .*EIO/)]]);
  } finally {
    check.mockRestore();
    await backend.close();
  }
});
