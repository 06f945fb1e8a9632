import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import type { Backend, Op } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import type { ConformanceContext } from "../context.ts";
import { assertHolds } from "./assertions.ts";
import type { SmallDisk } from "./disk/small-disk.ts";
import { errorOf, testOnDisk } from "./full-disk.ts";
import { Model, noise, revisionKey } from "./model.ts";

const RECORDS = 12_000;
const VALUE_BYTES = 300;
/** Half of the records are deleted. */
const LIVE_BYTES = (RECORDS / 2) * VALUE_BYTES;

interface Shortage {
  readonly what: string;
  readonly freeBytes: number;
  /**
   * Whether the disk fills up only after the engine has checked the free space and found enough.
   */
  readonly isLate: boolean;
}

const SHORTAGES: readonly Shortage[] = [
  { what: "with space for half a copy", freeBytes: LIVE_BYTES / 2, isLate: false },
  { what: "on a disk that is full once it has begun", freeBytes: 0, isLate: true },
  { what: "on a disk that fills up midway", freeBytes: 0.3 * LIVE_BYTES, isLate: true },
  { what: "on a disk that fills up near its end", freeBytes: 0.95 * LIVE_BYTES, isLate: true },
];

export function testFullDefragmentation(context: ConformanceContext): void {
  testOnDisk(context, "a defragmentation without space loses nothing", async (engine, disk) => {
    for (const [i, shortage] of SHORTAGES.entries()) {
      const directory = join(disk.directory, `store-${i}`);
      const model = new Model();
      let store = await engine.open({ directory });
      const puts = Array.from({ length: RECORDS }, (_, i): Op => {
        return { bucket: "key", key: revisionKey(1, i), value: noise(VALUE_BYTES, i) };
      });
      await model.commit(store, puts);
      const deleted = puts.filter((_, i) => i % 2 === 0);
      await model.commit(
        store,
        deleted.map((op) => ({ ...op, value: undefined })),
      );
      const failure = await defragmentWith(shortage, { store, directory, disk });
      try {
        // A member keeps running after a failed defragmentation if the store still accepts commits.
        const last: Op = { bucket: "meta", key: Buffer.of(1), value: Buffer.of(1) };
        if ((await errorOf(() => store.commit([last]))) === undefined) {
          model.apply([last]);
          await assertHolds(store, model, "the store");
        } else if (!shortage.isLate) {
          context.note(`a defragmentation ${shortage.what} fails the store, which ends a member`);
        }
        await store.close();
        store = await engine.open({ directory });
        if (store.get(last.bucket, last.key) !== undefined) model.apply([last]);
        await assertHolds(store, model, "the reopened store");
        await store.close();
      } catch (error) {
        const outcome = failure === undefined ? "resolved" : "failed";
        assert.fail(`a defragmentation ${shortage.what} ${outcome}; then: ${messageOf(error)}`);
      }
      context.noteProgress();
    }
  });
}

/**
 * Defragments the store during a shortage of space, and then enlarges the disk again.
 * @returns the defragmentation's error, if any
 */
async function defragmentWith(
  { freeBytes, isLate }: Shortage,
  { store, directory, disk }: { store: Backend; directory: string; disk: SmallDisk },
): Promise<unknown> {
  disk.leaveFree(isLate ? 3 * store.stat().sizeBytes + 8 * LIVE_BYTES : freeBytes);
  let isTaken = !isLate;
  const take = (): void => {
    if (!isTaken) disk.fillUpTo(freeBytes);
    isTaken = true;
  };
  // If the engine asks Node for the free space, as `defineEngine` does, the disk fills up right
  // after that call. Otherwise it fills up when the engine first changes a file, which is a race.
  const watcher = fs.watch(directory, take);
  const { statfs } = fs.promises;
  fs.promises.statfs = new Proxy(statfs, {
    apply: (target, self, args) => Reflect.apply(target, self, args).finally(take),
  });
  syncBuiltinESMExports();
  const failure = await errorOf(() => store.defragment(() => {}));
  fs.promises.statfs = statfs;
  syncBuiltinESMExports();
  watcher.close();
  isTaken = true;
  disk.enlarge();
  return failure;
}
