import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import type { DataDir } from "../../packages/server/src/data-dir/data-dir.ts";
import { saveReceivedDatabase } from "../../packages/server/src/state-machine/store/install-snapshot.ts";
import { LoopDisk, usableFileSystems } from "../support/loop-disk.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, maintenance, put, Rpc } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

/** XFS sets space aside behind a growing file, as much as it has, and reports that space as used. */

const hasXfs = usableFileSystems("growing files").includes("xfs");
const needsXfs = testUnless(hasXfs ? undefined : "growing files, which need XFS");
const MIB = 1 << 20;
const piece = randomBytes(MIB);

function useXfs(): string {
  const directory = scratchDirectory("xfs");
  const disk = new LoopDisk(directory, "xfs", 1024 * MIB);
  onTestFinished(() => disk.remove());
  return directory;
}

function takenBytes(directory: string): number {
  const blocks = readdirSync(directory).map((name) => statSync(join(directory, name)).blocks);
  return 512 * blocks.reduce((sum, count) => sum + count, 0);
}

needsXfs("lmdb takes the space of its pages, and is defragmented in little more", async () => {
  const disk = useXfs();
  const dataDir = join(disk, "data");
  const node = await startKvorum("lmdb", { dataDir });
  const rpc = new Rpc(node.endpoint);
  try {
    let excessBytes = 0;
    for (let i = 0; i < 200; i++) {
      await rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value: piece }));
      excessBytes = Math.max(excessBytes, takenBytes(join(dataDir, "member/db")) - i * MIB);
    }
    expect.soft(excessBytes).toBeLessThan(24 * MIB);

    const { hash } = await rpc.call(maintenance.hashKV, { revision: 0 });
    const { bavail, bsize } = statfsSync(disk);
    execFileSync("fallocate", ["-l", String(bavail * bsize - 230 * MIB), join(disk, "ballast")]);
    await rpc.call(maintenance.defragment, {});
    expect(await rpc.call(maintenance.hashKV, { revision: 0 })).toMatchObject({ hash });
  } finally {
    rpc.close();
    await node.stop();
  }
});

needsXfs("a leader's db file takes the space of what has arrived", async () => {
  const snapDirectory = useXfs();
  const pieces = Array.from({ length: 140 }, () => piece);
  async function* arriving(): AsyncGenerator<Buffer> {
    for (const [i, bytes] of pieces.entries()) {
      expect(takenBytes(snapDirectory) - i * MIB).toBeLessThan(24 * MIB);
      yield bytes;
    }
  }
  const place = { fs: nodeFileSystem, dataDir: { snapDirectory } as DataDir };
  await saveReceivedDatabase(place, { index: 1, arrival: 1 }, arriving());
  const saved = readFileSync(join(snapDirectory, "0000000000000001.snap.db"));
  expect(saved.equals(Buffer.concat(pieces))).toBe(true);
});
