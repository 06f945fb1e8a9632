import assert from "node:assert/strict";
import { join } from "node:path";
import { type Backend, BackendError, type Engine, type Op } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import { type ConformanceContext, collectNow } from "../context.ts";
import { assertRecords, textRecord } from "./assertions.ts";
import { requireDataInDirectory } from "./directory.ts";
import { SmallDisk } from "./disk/small-disk.ts";
import { noise, revisionKey } from "./model.ts";

const FREE_BYTES = 12 << 20;
const COMMIT_RECORDS = 300;
const COMMIT_BYTES = COMMIT_RECORDS * 1_000;

export function testFullDisk(context: ConformanceContext): void {
  const name = "a full disk is reported, and the store opens again with all that settled";
  testOnDisk(context, name, (engine, disk) => fillAndReopen(context, engine, disk));
}

/** Skips the running check unless this process is root on Linux, and so can mount a file system. */
export function requireMounts(context: ConformanceContext): void {
  if (process.platform !== "linux") context.cannotCheck("this needs Linux, to mount a file system");
  if (process.geteuid?.() !== 0) context.cannotCheck("this needs root, to mount a file system");
}

/** Registers a check that gets a `SmallDisk`. */
export function testOnDisk(
  context: ConformanceContext,
  name: string,
  body: (engine: Engine, disk: SmallDisk) => Promise<void>,
): void {
  context.testSlow(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    requireMounts(context);
    await requireDataInDirectory(context, engine, directory);
    let disk: SmallDisk;
    try {
      disk = new SmallDisk(`${directory}-disk`);
    } catch (error) {
      context.cannotCheck(`no file system can be mounted here: ${messageOf(error).trim()}`);
    }
    // When a commit fails, lmdb-js also rejects internal promises that nobody handles. Such a
    // rejection doesn't fail the check, because a member exits after a failed commit anyway.
    const onRejection = (reason: unknown): void => {
      context.note(
        `a rejected promise is left unhandled, which ends a member: ${messageOf(reason)}`,
      );
    };
    process.on("unhandledRejection", onRejection);
    try {
      await body(engine, disk);
    } finally {
      process.off("unhandledRejection", onRejection);
      disk.remove();
    }
  });
}

async function fillAndReopen(context: ConformanceContext, engine: Engine, disk: SmallDisk) {
  const directory = join(disk.directory, "store");
  let store = await engine.open({ directory });
  // The first commit runs before the disk shrinks, because the engine may preallocate any amount of
  // space with it.
  await store.commit(commitOps(1));
  const sizeBytes = disk.leaveFree(FREE_BYTES);
  let settled = 1;
  let failure: unknown;
  while (failure === undefined) {
    const isFull = settled * COMMIT_BYTES > 4 * sizeBytes;
    assert.ok(!isFull, "commits of four times the disk's size were all acknowledged");
    failure = await errorOf(() => store.commit(commitOps(settled + 1)));
    if (failure === undefined) settled++;
  }
  if (!isNoSpace(failure, directory)) {
    context.note(`the error is no "NO_SPACE" that names the store: ${messageOf(failure)}`);
  }
  if (await isUsable(store, settled + 2)) {
    assert.fail("a store must refuse all calls after a commit has failed, but it went on");
  }
  await store.close();

  disk.enlarge();
  store = await engine.open({ directory });
  // The failed commit may be in the store or not, but never in part.
  if (store.get("key", revisionKey(settled + 1, 0)) !== undefined) settled++;
  const expected = Array.from({ length: settled }, (_, i) => commitOps(i + 1).map(textRecord));
  assertRecords(await collectNow(store, "key"), expected.flat(), "the store, opened again");
  await store.commit(commitOps(settled + 1));
  assert.ok(store.get("key", revisionKey(settled + 1, 0)) !== undefined);
  await store.close();
}

function isNoSpace(error: unknown, directory: string): boolean {
  if (!(error instanceof BackendError)) return false;
  return error.code === "NO_SPACE" && error.message.includes(directory);
}

async function isUsable(store: Backend, commit: number): Promise<boolean> {
  const uses = [() => store.get("key", revisionKey(1, 0)), () => store.commit(commitOps(commit))];
  for (const use of uses) if ((await errorOf(use)) === undefined) return true;
  return false;
}

export async function errorOf(call: () => unknown): Promise<unknown> {
  try {
    await call();
    return undefined;
  } catch (error) {
    return error ?? "nothing";
  }
}

function commitOps(number: number): Op[] {
  const ops: Op[] = [];
  for (let sub = 0; sub < COMMIT_RECORDS; sub++) {
    ops.push({ bucket: "key", key: revisionKey(number, sub), value: noise(1_000, number + sub) });
  }
  return ops;
}
