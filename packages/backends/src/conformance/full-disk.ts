import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { messageOf } from "@kvorum/base";
import { type Backend, BackendError, type Engine, type Op } from "../port.js";
import { assertRecords, assertRefused, type TextRecord, textRecord } from "./assertions.js";
import { type ConformanceContext, collectNow } from "./context.js";
import { requireDataInDirectory } from "./directory.js";
import { noise, revisionKey } from "./model.js";

const NAME = "a full disk is reported, and the store opens again with all that settled";
const DISK_BYTES = 12 << 20;
/** An engine may wait for much free space: RocksDB, until a whole write buffer would fit. */
const GROWN_DISK_BYTES = 1 << 30;
const COMMIT_RECORDS = 300;

const run = promisify(execFile);

/**
 * Tests a full disk on a small in-memory file system. A file size limit (RLIMIT_FSIZE) would need
 * no privileges, but it stops one file with EFBIG, whereas a full disk stops every file with
 * ENOSPC.
 */
export function testFullDisk(context: ConformanceContext): void {
  context.testSlow(NAME, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    requireMounts(context);
    await requireDataInDirectory(context, engine, directory);
    const mountPoint = `${directory}-disk`;
    await mkdir(mountPoint);
    try {
      await run("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "tmpfs", mountPoint]);
    } catch (error) {
      context.cannotCheck(`no file system can be mounted here: ${messageOf(error).trim()}`);
    }
    try {
      await fillAndReopen(engine, mountPoint);
    } finally {
      await run("umount", ["-l", mountPoint]);
    }
  });
}

/** Ends the running check unless this process may expect to mount a file system. */
export function requireMounts(context: ConformanceContext): void {
  if (process.platform !== "linux") context.cannotCheck("this needs Linux, to mount a file system");
  if (process.geteuid?.() !== 0) context.cannotCheck("this needs root, to mount a file system");
}

async function fillAndReopen(engine: Engine, mountPoint: string): Promise<void> {
  const directory = join(mountPoint, "store");
  let store = await engine.open({ directory });
  const { settled, failure } = await fill(store);
  assert.ok(failure !== undefined, "commits of four times the disk's size were all acknowledged");
  assert.ok(failure instanceof BackendError, `not a BackendError: ${String(failure)}`);
  assert.equal(failure.code, "NO_SPACE", failure.message);
  assert.ok(failure.message.includes(directory), `doesn't name the store: ${failure.message}`);
  assert.ok(settled > 0, "nothing fitted on the disk");
  // A store that failed is of no use until it is opened again.
  const use = [
    () => store.get("key", revisionKey(1, 0)),
    () => store.commit(commitOps(settled + 2)),
  ];
  for (const call of use) await assertRefused("a call after a commit that failed", call);
  await store.close();

  await run("mount", ["-o", `remount,size=${GROWN_DISK_BYTES}`, mountPoint]);
  store = await engine.open({ directory });
  const expected: TextRecord[] = [];
  for (let number = 1; number <= settled; number++) {
    expected.push(...commitOps(number).map(textRecord));
  }
  assertRecords(await collectNow(store, "key"), expected, "the store, opened again");
  await store.commit(commitOps(settled + 1));
  assert.ok(store.get("key", revisionKey(settled + 1, 0)) !== undefined);
  await store.close();
}

async function fill(
  store: Backend,
): Promise<{ readonly settled: number; readonly failure: unknown }> {
  const commits = (4 * DISK_BYTES) / (COMMIT_RECORDS * 1_000);
  for (let number = 1; number < commits; number++) {
    try {
      await store.commit(commitOps(number));
    } catch (failure) {
      return { settled: number - 1, failure };
    }
  }
  return { settled: commits, failure: undefined };
}

function commitOps(number: number): Op[] {
  const ops: Op[] = [];
  for (let sub = 0; sub < COMMIT_RECORDS; sub++) {
    ops.push({ bucket: "key", key: revisionKey(number, sub), value: noise(1_000, number + sub) });
  }
  return ops;
}
