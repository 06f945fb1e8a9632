import { mvccpb } from "@kvorum/api";
import { type Backend, BUCKETS, createMemoryEngine, type Engine, type Op } from "@kvorum/backends";
import { type CrashMode, type FileSystem, MemoryFileSystem, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ArrivingIndex, encodeRevisionKey, verifiedView } from "@kvorum/mvcc";
import { describe, expect, test } from "vitest";
import { closeDisk, type OpenedDisk, openDisk } from "../../boot/open-disk.ts";
import { bootOptions } from "../../boot/testing/boot-options.ts";
import { storeName } from "../../data-dir/data-dir-paths.ts";
import { type Position, writePosition } from "../../data-dir/stores/position.ts";
import { markReceived } from "../../data-dir/stores/received-marks.ts";
import { readStoredEngine } from "../../data-dir/stores/stored-engine.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { writeDigest } from "../../state-machine/store/testing/write-digest.ts";
import { type ConvertOptions, convertDataDir } from "./convert-data-dir.ts";
import { fileEngine } from "./testing/file-engine.ts";
import { watched } from "./testing/watched.ts";

const dataDir = "/data";
const MEMBER = "/data/member";
const POSITION = { index: 200, term: 2 };
const NOBODY = { learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const DISK = {
  dataDir,
  lockDirectory: async () => ({ release: async () => {} }),
  walSegmentBytes: 4096,
};

function convert(fs: FileSystem, given: Partial<ConvertOptions> = {}) {
  return convertDataDir({
    fs,
    ...DISK,
    walDir: undefined,
    quotaBytes: undefined,
    clock: nodeClock,
    logger: recordingLogger(),
    from: fileEngine("old", fs),
    to: fileEngine("new", fs),
    ...given,
  });
}

async function withDisk<Result>(
  fs: FileSystem,
  engine: Engine,
  use: (disk: OpenedDisk) => Promise<Result>,
): Promise<Result> {
  const disk = await openDisk(bootOptions({ fs, engine, ...DISK }));
  try {
    return await use(disk);
  } finally {
    await disk.backend.close();
    await closeDisk(disk);
  }
}

function contentAt(position: Position, revisions: number, valueBytes = 100): Op[] {
  const ops: Op[] = Array.from({ length: revisions }, (_, i) => {
    const revision = { createRevision: i + 2, modRevision: i + 2, version: 1, lease: 0n };
    const pair = { key: utf8(`k${i}`), value: Buffer.alloc(valueBytes, i) };
    const value = mvccpb.KeyValue.encode({ ...pair, ...revision }).finish();
    return { bucket: "key", key: encodeRevisionKey(i + 2, 0), value };
  });
  ops.push({ bucket: "authUsers", key: utf8("ann"), value: utf8("her record") });
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), position);
  return ops;
}

async function logSnapshot({ log }: OpenedDisk, position: Position): Promise<void> {
  await log.wal.saveSnapshot({ ...position, confState: { ...NOBODY, voters: [log.memberId] } });
  await log.wal.append({ term: 2, vote: 7n, commit: position.index }, [], { sync: true });
}

/** A stopped member of the engine "old", whose WAL begins at a snapshot. */
async function member(content = contentAt(POSITION, 20)): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem({ hasJournal: false });
  await withDisk(fs, fileEngine("old", fs), async (disk) => {
    await disk.backend.commit(content);
    await writeDigest(disk.backend);
    await logSnapshot(disk, POSITION);
  });
  return fs;
}

async function recordsOf(backend: Backend): Promise<string[]> {
  const records: string[] = [];
  const view = verifiedView(await backend.view());
  for (const bucket of BUCKETS) {
    for await (const { keys, values } of view.scan(bucket)) {
      records.push(...keys.map((key, i) => `${bucket} ${key.join()} ${values[i]!.join()}`));
    }
  }
  await view.close();
  return records;
}

/** What a start with this engine finds, converting first if it has to. */
async function started(fs: FileSystem, name: string) {
  const { engine } = (await readStoredEngine(fs, dataDir))!;
  const to = fileEngine(name, fs);
  if (engine !== name) await convert(fs, { from: fileEngine(engine, fs), to });
  return withDisk(fs, to, async ({ backend, log }) => {
    const { memberId, clusterId, hardState } = log;
    return { memberId, clusterId, hardState, records: await recordsOf(backend) };
  });
}

const storesOf = async (fs: FileSystem) =>
  (await fs.list(MEMBER)).filter((name) => /^(checkpoint-)?db/.test(name));

const expected = await started(await member(), "old");

test("the member is the same afterwards, and only the new store remains", async () => {
  const fs = await member();
  expect(await convert(fs)).toMatchObject({ records: 23 });
  expect(await storesOf(fs)).toEqual(["db-00000000000000c8c0"]);
  expect(await started(fs, "new")).toEqual(expected);
  await convert(fs, { from: fileEngine("new", fs) });
  expect(await storesOf(fs), "rewritten").toEqual(["db-00000000000000c8c1"]);
  expect(await started(fs, "new")).toEqual(expected);
});

describe.each(["old", "new"])("a start with the %s engine works", (name) => {
  /** Runs `attempt` with a fault at the first step, the second, …, until it meets none. */
  async function atEveryStep(attempt: (step: number) => Promise<FileSystem | undefined>) {
    let step = 0;
    for (let fs = await attempt(step); fs !== undefined; fs = await attempt(++step)) {
      expect(await started(fs, name), `step ${step}`).toEqual(expected);
      expect(await storesOf(fs), `step ${step}`).toHaveLength(1);
    }
    expect(step).toBeGreaterThan(15);
  }

  test.each<CrashMode>(["keep", "drop", "tear"])("after a crash (%s) at any step", (mode) =>
    atEveryStep(async (step) => {
      const fs = await member();
      let next: FileSystem | undefined;
      let steps = 0;
      await Promise.allSettled([
        convert(
          watched(fs, () => {
            if (steps++ === step) next = fs.crash(mode);
          }),
        ),
      ]);
      return next;
    }),
  );

  test("after the disk ran full at any step", () =>
    atEveryStep(async (step) => {
      const fs = await member();
      let steps = 0;
      const fail = () => {
        if (steps++ === step) throw Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
      };
      await Promise.allSettled([convert(watched(fs, fail))]);
      return steps > step ? fs : undefined;
    }));
});

test("a snapshot that was received is installed with the old engine first", async () => {
  const fs = await member();
  const received = { index: 300, term: 2 };
  const name = storeName(received.index, "1");
  const records = await withDisk(fs, fileEngine("old", fs), async (disk) => {
    const store = await fileEngine("old", fs).open({ directory: `${MEMBER}/${name}` });
    await store.commit(contentAt(received, 30));
    await markReceived({ fs, dataDir: disk.dataDir }, name);
    await logSnapshot(disk, received);
    return recordsOf(store);
  });
  await convert(fs);
  expect((await started(fs, "new")).records).toEqual(records);
});

describe("refused, with the directory as it was:", () => {
  async function refusal(fs: FileSystem, given: Partial<ConvertOptions> = {}): Promise<string> {
    const before = await storesOf(fs);
    const [outcome] = await Promise.allSettled([convert(fs, given)]);
    expect(await storesOf(fs)).toEqual(before);
    expect(await readStoredEngine(fs, dataDir)).toMatchObject({ engine: "old" });
    return outcome.status === "rejected" ? outcome.reason.message : "no refusal";
  }

  /** An engine that stores each record twice, and counts the records that it is given. */
  function wasteful(fs: FileSystem) {
    const given = { records: 0 };
    const to = fileEngine("new", fs, (ops) => {
      given.records += ops.length;
      return ops.map((op) => ({ ...op, value: Buffer.concat([op.value!, op.value!]) }));
    });
    return { to, given };
  }

  test("a store that would outgrow the quota, from a sample alone", async () => {
    const fs = await member(contentAt(POSITION, 600, 32 * 1024));
    const { to, given } = wasteful(fs);
    expect(await refusal(fs, { to, quotaBytes: 30e6 })).toMatch(
      /grow from 20 MB to about 39 MB, but the quota is 30 MB.*--quota-backend-bytes to \d+/,
    );
    expect(given.records).toBeLessThan(400);
  });

  test("too little disk, before the copy", async () => {
    const fs = Object.assign(await member(), { freeBytes: async () => 12e6 });
    const { to, given } = wasteful(fs);
    expect(await refusal(fs, { to })).toMatch(/needs about 15 MB .* only 12 MB are free/);
    expect(given.records, "the sample alone").toBe(23);
  });

  test("a copy that differs", async () => {
    const fs = await member();
    const to = fileEngine("new", fs, (ops) => ops.filter((op) => op.bucket !== "authUsers"));
    expect(await refusal(fs, { to })).toContain('bucket "authUsers" has 0 records');
  });

  const change = (fs: FileSystem, op: Op) =>
    withDisk(fs, fileEngine("old", fs), ({ backend }) => backend.commit([op]));

  test.each([
    { bucket: "key", key: encodeRevisionKey(9, 0), value: undefined },
    { bucket: "authUsers", key: utf8("ann"), value: utf8("her old record") },
  ] as const)("a source whose bucket $bucket differs from its digest", async (op) => {
    const fs = await member();
    await change(fs, op);
    expect(await refusal(fs)).toContain(`lost a write to bucket "${op.bucket}"`);
  });

  test("a source without a digest that has lost records which its checkpoint knows of", async () => {
    const content = contentAt(POSITION, 500);
    const fs = await member(content.toSpliced(251, 1));
    await change(fs, content.at(-2)!);
    const index = new ArrivingIndex();
    for (const { bucket, key, value } of content)
      index.add(bucket, { keys: [key], values: [value!] });
    await index.write({ fs, path: `${MEMBER}/checkpoint-db` }, 1);
    expect(await refusal(fs)).toContain("the engine has lost 1 of the records");
  });

  test.each(["from", "to"])("the memory engine as %s", async (side) => {
    const given = { [side]: createMemoryEngine() };
    expect(await refusal(await member(), given)).toContain('"memory" keeps no store');
  });

  test("a store that is a link or a mount", async () => {
    const isElsewhere = async (path: string) => path === `${MEMBER}/db`;
    const fs = Object.assign(await member(), { isElsewhere });
    expect(await refusal(fs)).toContain("/data/member/db is a link or a mount");
  });

  test("a forgotten --wal-dir", async () => {
    const fs = await member();
    await fs.rename(`${MEMBER}/wal`, "/wal");
    expect(await refusal(fs)).toContain("name its directory with --wal-dir");
    expect(await convert(fs, { walDir: "/wal" })).toMatchObject({ records: 23 });
  });

  test("an abort in the middle", async () => {
    const fs = await member();
    const stop = new AbortController();
    let commits = 0;
    const to = fileEngine("new", fs, (ops) => {
      if (++commits === 2) stop.abort(new Error("enough"));
      return ops;
    });
    expect(await refusal(fs, { to, signal: stop.signal })).toBe("enough");
  });
});

test("a store above its quota is converted if it does not grow", async () => {
  expect(await convert(await member(), { quotaBytes: 100 })).toMatchObject({ records: 23 });
});

test("a dry run says what it needs, and converts nothing", async () => {
  const fs = await member();
  const report = await convert(fs, { isDryRun: true });
  expect(report).toMatchObject({ estimatedBytes: report.beforeBytes, afterBytes: undefined });
  expect(await storesOf(fs)).toEqual(["db"]);
  expect(await readStoredEngine(fs, dataDir)).toMatchObject({ engine: "old" });
});
