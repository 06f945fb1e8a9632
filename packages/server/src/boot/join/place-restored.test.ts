import { type CrashMode, type FileSystem, MemoryFileSystem, utf8 } from "@kvorum/base";
import { expect, test } from "vitest";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { foundingPuts } from "../../data-dir/snapshot/restore-snapshot.ts";
import { storesWithFiles } from "../../data-dir/stores/unnamed-stores.ts";
import { fileEngine } from "../../operations/convert/testing/file-engine.ts";
import { watched } from "../../operations/convert/testing/watched.ts";
import { closeDisk, openDisk, openMemberDataDir } from "../open-disk.ts";
import { bootOptions } from "../testing/boot-options.ts";
import { placeRestored, stagedPath, stagedStorePath } from "./place-restored.ts";

const SELF = { id: 7n, name: "default", peerUrls: ["http://a"], isLearner: false, clientUrls: [] };
const CLUSTER: NewCluster = { id: 9n, self: SELF.id, members: [SELF] };
const RESTORED = { cluster: CLUSTER, revision: 1, index: 1, founderUrls: [], wallMs: 0 };
const RECORD = { bucket: "meta", key: utf8("restored"), value: utf8("yes") } as const;

function optionsOf(fs: FileSystem) {
  const lockDirectory = async () => ({ release: async () => {} });
  const engine = fileEngine("files", fs);
  return bootOptions({ fs, dataDir: "/data", engine, lockDirectory, walSegmentBytes: 4_096 });
}

/** Starts the member, and says which stores it then has. */
async function start(fs: FileSystem) {
  const disk = await openDisk(optionsOf(fs));
  const isRestored = disk.backend.get(RECORD.bucket, RECORD.key) !== undefined;
  await disk.backend.close();
  await closeDisk(disk);
  const stores = (await storesWithFiles(fs, disk.dataDir)).size;
  return { isRestored, stores, isStaged: (await fs.stat(stagedPath(disk.dataDir))) !== undefined };
}

test.each<CrashMode>(["keep", "drop", "tear"])(
  "after a crash (%s) at any step, a member has the restored store and its WAL, or neither",
  async (mode) => {
    const outcomes = new Set<boolean>();
    for (let step = 0; ; step++) {
      const fs = new MemoryFileSystem({ seed: step, hasJournal: false });
      const options = optionsOf(fs);
      await using dataDir = await openMemberDataDir(options);
      const store = await options.engine.open({ directory: stagedStorePath(dataDir) });
      await store.commit([...foundingPuts(CLUSTER, undefined), RECORD]);
      let next: FileSystem | undefined;
      let steps = 0;
      const crashing = watched(fs, () => {
        if (steps++ === step) next = fs.crash(mode);
      });
      await Promise.allSettled([placeRestored({ fs: crashing, dataDir }, RESTORED)]);
      const { isRestored, stores, isStaged } = await start(next ?? fs);
      expect([stores, isStaged]).toEqual([isRestored ? 1 : 0, false]);
      outcomes.add(isRestored);
      if (next === undefined) break;
    }
    expect([...outcomes]).toEqual([false, true]);
  },
);
