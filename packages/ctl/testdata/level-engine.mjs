// classic-level, with the two things that LevelDB leaves to its caller. The kit must pass this, and
// miss neither of the two when it is taken out.
import { open, readdir } from "node:fs/promises";
import { ClassicLevel } from "classic-level";
import { BackendError, BUCKETS, defineEngine } from "kvorum/engine";

export const engine = defineEngine({
  name: "wrapped-level",
  async open({ directory }) {
    // Without CURRENT, LevelDB would begin a new store and remove the old tables.
    const names = await readdir(directory);
    if (!names.includes("CURRENT") && names.some((name) => /\.(ldb|log)$/.test(name))) {
      throw new BackendError("CORRUPT", "CURRENT is missing");
    }
    const db = new ClassicLevel(directory, { keyEncoding: "buffer", valueEncoding: "buffer" });
    await db.open();
    const folder = await open(directory);
    return {
      get: (bucket, key) => db.getSync(keyOf(bucket, key)),
      async write(ops) {
        const batch = ops.map(({ bucket, key, value }) => {
          return { type: value === undefined ? "del" : "put", key: keyOf(bucket, key), value };
        });
        await db.batch(batch, { sync: true });
        // The batch may have gone to a new log, whose name LevelDB does not sync.
        await folder.sync();
      },
      async *scan(bucket, { start, end }) {
        const range = { gte: keyOf(bucket, start), lt: keyOf(bucket, end) };
        for await (const [key, value] of db.iterator(range)) yield [key.subarray(1), value];
      },
      compact: () => db.compactRange(Buffer.of(0), Buffer.of(BUCKETS.length)),
      close: () => db.close().finally(() => folder.close()),
    };
  },
});

function keyOf(bucket, key) {
  return Buffer.concat([Buffer.of(BUCKETS.indexOf(bucket)), key]);
}
