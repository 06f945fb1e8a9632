import { type FileSystem, MemoryFileSystem } from "@kvorum/base";
import { expect, test } from "vitest";
import { spaceByDisk } from "./disk-space.ts";

function disks(layout: Record<string, { device: number; freeBytes: number }>): FileSystem {
  const directory = { sizeBytes: 0, isDirectory: true, isSpecial: false, modifiedMs: 0 };
  return Object.assign(new MemoryFileSystem(), {
    stat: async (path: string) => ({ ...directory, device: layout[path]!.device }),
    freeBytes: async (path: string) => layout[path]!.freeBytes,
  });
}

const DEMANDS = [
  { directory: "/store", convertingBytes: 50, startBytes: 50 },
  { directory: "/wal", convertingBytes: 5, startBytes: 70 },
  { directory: "/store", startBytes: -40 },
];

test.each([
  ["one device", { device: 1, freeBytes: 99 }, [80]],
  ["two subvolumes of one pool", { device: 2, freeBytes: 100 }, [80]],
  ["two disks", { device: 2, freeBytes: 99 }, [50, 70]],
])("each disk needs its own peak: %s", async (_, wal, needed) => {
  const fs = disks({ "/store": { device: 1, freeBytes: 100 }, "/wal": wal });
  expect((await spaceByDisk(fs, DEMANDS)).map(({ neededBytes }) => neededBytes)).toEqual(needed);
});
