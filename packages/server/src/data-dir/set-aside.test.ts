import { type CrashMode, type FileSystem, MemoryFileSystem, syncNames, utf8 } from "@kvorum/base";
import { expect, test } from "vitest";
import { watched } from "../operations/convert/testing/watched.ts";
import { openDataDir } from "./data-dir.ts";
import { markToSetAside } from "./set-aside.ts";
import { Wal } from "./wal/wal.ts";

const lock = async () => ({ release: async () => {} });
const METADATA = { memberId: 1n, clusterId: 2n };
const WAL_DIRS = [undefined, "/wal", "/data/member/logs/own"];
const MODES: CrashMode[] = ["keep", "drop", "tear"];

const open = (fs: FileSystem, walDir: string | undefined) =>
  openDataDir({ fs, dataDir: "/data", walDir, engine: "lmdb", lock });

async function createWal(fs: FileSystem, directory: string): Promise<void> {
  await (await Wal.create({ fs, directory, metadata: METADATA, segmentBytes: 4_096 })).close();
}

/** A member with a WAL and a store, whose data are to be moved aside. */
async function markedMember(seed: number, walDir: string | undefined) {
  const fs = new MemoryFileSystem({ seed });
  await using dataDir = await open(fs, walDir);
  await createWal(fs, dataDir.walDirectory);
  await fs.writeFile(`${dataDir.engineDirectory}/records`, utf8("old"));
  await syncNames(fs, dataDir.engineDirectory);
  return { fs, aside: await markToSetAside(fs, dataDir, 0) };
}

test.each(WAL_DIRS)(
  "with --wal-dir %s, the old data stay whole after any crash",
  async (walDir) => {
    for (let step = 0, isCrashed = true; isCrashed; step++) {
      const { fs, aside } = await markedMember(step, walDir);
      let next: FileSystem = fs;
      let steps = 0;
      const crashing = watched(fs, () => {
        if (steps++ === step) next = fs.crash(MODES[step % MODES.length]!);
      });
      await Promise.allSettled([open(crashing, walDir).then((opened) => opened.release())]);
      isCrashed = next !== fs;

      await using emptied = await open(next, walDir);
      expect([emptied.hasWal, await next.list(emptied.engineDirectory)]).toEqual([false, []]);
      await createWal(next, emptied.walDirectory);
      const oldWalDir = walDir && `${walDir}/replaced-19700101T000000.000Z`;
      const old = await openDataDir({
        fs: next,
        dataDir: aside,
        walDir: oldWalDir,
        engine: "lmdb",
        lock,
      });
      const records = String(await next.readFile(`${old.engineDirectory}/records`));
      expect([old.hasWal, records]).toEqual([true, "old"]);
    }
  },
);
