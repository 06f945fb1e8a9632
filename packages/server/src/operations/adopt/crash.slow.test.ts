import { hash } from "node:crypto";
import {
  type CrashMode,
  type File,
  type FileSystem,
  type MemoryFileSystem,
  syncNames,
} from "@kvorum/base";
import { describe, expect, test } from "vitest";
import { hasEtcdDatabase } from "../../data-dir/foreign-data.ts";
import { useSmallBuffers } from "../../data-dir/testing/small-buffers.ts";
import { makeEntries, SYNC } from "../../data-dir/wal/test-support.ts";
import { Wal } from "../../data-dir/wal/wal.ts";
import {
  DATABASE,
  etcdDirectory,
  filesOf,
  PATHS,
  SNAPSHOT_INDEX,
  TERM,
} from "./testing/etcd-directory.ts";
import {
  adopt,
  adopted,
  etcdFinds,
  goBack,
  kvorumFinds,
  ownFiles,
  withReceived,
} from "./testing/starts.ts";

useSmallBuffers();

async function withoutLinks(): Promise<MemoryFileSystem> {
  const link = () => Promise.reject(Object.assign(new Error("EPERM"), { code: "EPERM" }));
  return Object.assign(await etcdDirectory(), { link });
}

/** Calls `before` ahead of each operation that changes the file system, or a file in it. */
function watched<Target extends FileSystem | File>(target: Target, before: () => void): Target {
  const changes = /^(open|write.*|makeDirectory|rename|link|remove|truncate|sync.*)$/;
  return new Proxy(target, {
    get(_, name: string) {
      const method = target[name as keyof Target];
      if (typeof method !== "function") return method;
      if (name === "holdDirectory" || name === "checkHeld") return method.bind(target);
      return async (...args: unknown[]) => {
        if (changes.test(name) && args[1] !== "read") before();
        const result = await method.apply(target, args);
        return name === "open" ? watched(result as File, before) : result;
      };
    },
  });
}

const WAL_DIR = "/elsewhere";

/** Several segments, with entries up to 150 that a new leader has replaced from 14 on. */
async function withReplacedTail(): Promise<MemoryFileSystem> {
  const fs = await etcdDirectory({ position: { index: 16, term: TERM + 1 } });
  await fs.rename(PATHS.walDirectory, WAL_DIR);
  await syncNames(fs, WAL_DIR);
  await fs.syncDirectory(PATHS.memberDirectory);
  const snapshot = { index: SNAPSHOT_INDEX, term: TERM };
  const { wal } = await Wal.open({ fs, directory: WAL_DIR, snapshot, segmentBytes: 4096 });
  const empty = { term: TERM, bytes: 0 };
  for (const index of [21, 86]) await wal.append(undefined, makeEntries(index, 65, empty), SYNC);
  const hardState = { term: TERM + 1, vote: 2n, commit: 15 };
  await wal.append(hardState, makeEntries(14, 3, { ...empty, term: TERM + 1 }), SYNC);
  await wal.close();
  await adopt(fs, { walDir: WAL_DIR });
  return fs;
}

describe.each([
  ["an adoption", etcdDirectory, adopt],
  ["an adoption of a leader's snapshot", withReceived, adopt],
  ["an adoption without hard links", withoutLinks, adopt],
  ["the way back", adopted, goBack],
  ["the way back with a replaced tail and --wal-dir", withReplacedTail, goBack],
] as const)("either server finds all data after %s", (_, make, run) => {
  const walDir = make === withReplacedTail ? WAL_DIR : undefined;
  /** A power loss leaves only durable files, and many steps leave the same ones. */
  const checkedDisks = new Set<string>();

  test.each<CrashMode | "ENOSPC">(["keep", "drop", "tear", "ENOSPC"])(
    "is cut off (%s) at any step",
    async (fault) => {
      const whole = await kvorumFinds(await make(), walDir);
      const owners = new Set<boolean>();
      for (let step = 0, isCut = true; isCut; step++) {
        for (const finds of [kvorumFinds, etcdFinds]) {
          let fs = await make();
          let steps = 0;
          const cut = (): void => {
            if (steps++ !== step) return;
            if (fault === "ENOSPC") throw Object.assign(new Error(fault), { code: fault });
            fs = fs.crash(fault);
          };
          await Promise.allSettled([run(watched(fs, cut), { walDir })]);
          isCut = steps > step;
          // etcd would make an empty database where there is none.
          if (make !== withoutLinks) expect(await fs.stat(DATABASE), `step ${step}`).toBeDefined();
          owners.add(await hasEtcdDatabase(fs, PATHS));
          if (isCut && (fault === "drop" || fault === "tear")) {
            const disk = hash("sha256", `${finds.name} ${await filesOf(fs, "/")}`);
            // The files are the same for both servers, so the other has seen them too.
            if (checkedDisks.has(disk)) break;
            checkedDisks.add(disk);
          }
          expect(await finds(fs, walDir), `step ${step}, ${finds.name}`).toEqual(whole);
          // A power loss must not undo what that start has done.
          fs = fs.crash("drop");
          expect(await finds(fs, walDir), `step ${step}, ${finds.name} again`).toEqual(whole);
          expect(await ownFiles(fs), `step ${step}`).toHaveLength(finds === etcdFinds ? 0 : 2);
        }
      }
      expect(owners.size).toBe(2);
    },
  );
});
