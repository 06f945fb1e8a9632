import type { Op } from "@kvorum/backends";
import { type CrashMode, type FileSystem, MemoryFileSystem, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { encodeKeyValue, encodeRevisionKey, revisionKeyMain } from "@kvorum/mvcc";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { closeDisk, type OpenedDisk, openDisk } from "../../boot/open-disk.ts";
import { bootOptions } from "../../boot/testing/boot-options.ts";
import * as limits from "../../data-dir/limits.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import { useSmallBuffers } from "../../data-dir/testing/small-buffers.ts";
import { writeDigest } from "../../state-machine/store/testing/write-digest.ts";
import { filesOf } from "../adopt/testing/etcd-directory.ts";
import { fileEngine } from "../convert/testing/file-engine.ts";
import { watched } from "../convert/testing/watched.ts";
import { salvageDataDir } from "./salvage-data-dir.ts";
import { recordsIn } from "./survey.ts";

useSmallBuffers();

const POSITION = { index: 200, term: 2 };
const NOBODY = { learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const SEGMENT_BYTES = 4096;
const lock = async () => ({ release: async () => {} });

// A salvage has no option for this, and the simulated disk keeps track of each sector of a segment.
beforeAll(() => {
  vi.spyOn(limits, "SEGMENT_BYTES", "get").mockReturnValue(SEGMENT_BYTES as never);
});
afterAll(() => void vi.restoreAllMocks());

async function withDisk<Result>(
  { fs, dataDir }: { readonly fs: FileSystem; readonly dataDir: string },
  use: (disk: OpenedDisk) => Promise<Result>,
): Promise<Result> {
  const engine = fileEngine("files", fs);
  const disk = await openDisk(
    bootOptions({ fs, engine, dataDir, lockDirectory: lock, walSegmentBytes: SEGMENT_BYTES }),
  );
  try {
    return await use(disk);
  } finally {
    await disk.backend.close();
    await closeDisk(disk);
  }
}

/** Its WAL begins at a snapshot, and its store has lost revision 3. */
async function damagedMember(): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem({ hasJournal: false });
  await withDisk({ fs, dataDir: "/data" }, async ({ backend, log }) => {
    const ops = [2, 3, 4].map((main): Op => {
      const fields = { createRevision: main, modRevision: main, version: 1, lease: 0n };
      const value = encodeKeyValue({ ...fields, key: utf8(`k${main}`), value: utf8("") });
      return { bucket: "key", key: encodeRevisionKey(main, 0), value };
    });
    writePosition((bucket, key, value) => ops.push({ bucket, key, value }), POSITION);
    await backend.commit(ops);
    await writeDigest(backend);
    await backend.commit([{ bucket: "key", key: encodeRevisionKey(3, 0), value: undefined }]);
    await log.wal.saveSnapshot({ ...POSITION, confState: { ...NOBODY, voters: [log.memberId] } });
    await log.wal.append({ term: 2, vote: 7n, commit: POSITION.index }, [], { sync: true });
  });
  return fs;
}

function salvage(fs: FileSystem) {
  const place = { fs, dataDir: "/data", lock, loadEngine: async () => fileEngine("files", fs) };
  return salvageDataDir({
    ...place,
    clock: { ...nodeClock, wallMs: () => Date.UTC(2027, 0) },
    sources: [],
    approve: () => true,
  });
}

/** What a start finds. */
function started(fs: FileSystem, dataDir = "/data"): Promise<string> {
  return withDisk({ fs, dataDir }, async ({ backend, log }) => {
    const view = await backend.view();
    const revisions: number[] = [];
    for await (const { key } of recordsIn(view.scan("key"))) revisions.push(revisionKeyMain(key));
    await view.close();
    return `term ${log.hardState.term}, revisions ${revisions}`;
  });
}

const OLD = "term 2, revisions 2,4";
const NEW = "term 1, revisions 2,4,3153600000000";

test.each<CrashMode>(["keep", "drop", "tear"])(
  "after a crash (%s) at any step a start finds one history or names the command, which finishes",
  async (mode) => {
    const outcomes = new Set<string>();
    const checkedDisks = new Set<string>();
    for (let step = 0; ; step++) {
      const before = await damagedMember();
      let fs: FileSystem | undefined;
      let steps = 0;
      const crash = (): void => {
        if (steps++ === step) fs = before.crash(mode);
      };
      await Promise.allSettled([salvage(watched(before, crash))]);
      if (fs === undefined) break;
      if (mode !== "keep") {
        // A power loss leaves only durable files, and many steps leave the same ones.
        const disk = String(await filesOf(fs, "/"));
        if (checkedDisks.has(disk)) continue;
        checkedDisks.add(disk);
      }
      outcomes.add(await started(fs).catch((error: Error) => error.message));
      await salvage(fs);
      expect(await started(fs), `step ${step}`).toBe(NEW);
      const aside = (await fs.list("/data/member")).findLast((name) =>
        name.startsWith("salvaged-"),
      );
      expect(await started(fs, `/data/member/${aside}`), `step ${step}`).toBe(OLD);
    }
    outcomes.delete(NEW);
    expect([...outcomes]).toEqual([
      OLD,
      "a salvage of /data was interrupted. To finish it, run kvorumutl accept --data-dir /data",
    ]);
  },
);
