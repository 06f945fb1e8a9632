import { defineEngine } from "../../define/define-engine.ts";
import { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "../../shared/limits.ts";
import { countersOf } from "./counters.ts";
import { FIRST_KEY, LAST_KEY, storedKey, storedRange } from "./key-codec.ts";
import { LogNames } from "./log-names.ts";
import { openStore } from "./open-store.ts";
import { SETTINGS } from "./settings.ts";

/**
 * The engine behind `reader=library`: the same stores, accessed only through LevelDB's API. An
 * iterator holds a snapshot, and none may be open during a commit (see `holdFiles`). So scans read
 * one batch at a time, between commits.
 */
export const engine = defineEngine({
  name: "leveldb",
  settings: SETTINGS,
  blindDeletes: true,
  async open({ directory, settings }) {
    const store = await openStore(directory, settings);
    let last: Promise<unknown> = Promise.resolve();
    const inTurn = <Result>(work: () => Promise<Result>): Promise<Result> => {
      const turn = last.then(work);
      last = turn.catch(() => {});
      return turn;
    };
    let logNames: LogNames;
    try {
      // LevelDB opens tables when it reads from them, and tells of those that it can't read only
      // then.
      for await (const _ of store.keys());
      logNames = await LogNames.open(directory);
    } catch (error) {
      await store.close();
      throw error;
    }
    return {
      get: (bucket, key) => store.getSync(storedKey(bucket, key)),
      write: (ops) =>
        inTurn(() => {
          // As a list: the bytes of a chained batch would stay until it is collected.
          const batch = ops.map(({ bucket, key, value }) =>
            value === undefined
              ? { type: "del" as const, key: storedKey(bucket, key) }
              : { type: "put" as const, key: storedKey(bucket, key), value: value as Buffer },
          );
          return logNames.durably(() => store.batch(batch, { sync: true }));
        }),
      async *scan(bucket, range) {
        let { gte, lt } = storedRange(bucket, range);
        for (;;) {
          const entries = await inTurn(async () => {
            const records = store.iterator({ gte, lt, highWaterMarkBytes: SCAN_BATCH_BYTES_MAX });
            const some = await records.nextv(SCAN_BATCH_RECORDS_MAX);
            await records.close();
            return some;
          });
          if (entries.length === 0) return;
          for (const [key, value] of entries) yield [key.subarray(1), value];
          gte = Buffer.concat([entries.at(-1)![0], Buffer.alloc(1)]);
        }
      },
      counters: () => countersOf(store, settings),
      async compact() {
        // First what is in memory: LevelDB decides before it writes that how many levels there are.
        await store.compactRange(FIRST_KEY, FIRST_KEY);
        await store.compactRange(FIRST_KEY, LAST_KEY);
        // Only a write tells of a compaction that has failed.
        await inTurn(() => store.del(LAST_KEY, { sync: true }));
      },
      async close() {
        await logNames.close();
        await store.close();
      },
    };
  },
});
