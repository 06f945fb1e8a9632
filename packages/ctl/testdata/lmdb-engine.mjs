// lmdb-js as its README uses it. The kit must pass what others have written soundly.
import { join } from "node:path";
import { BUCKETS, defineEngine } from "kvorum/engine";
import { open } from "lmdb";

export const engine = defineEngine({
  name: "wrapped-lmdb",
  keyBytesMax: 1_900,
  open({ directory }) {
    // With `overlappingSync`, a commit would resolve before its sync.
    const root = open({ path: join(directory, "store.mdb"), overlappingSync: false });
    const table = root.openDB("records", { keyEncoding: "binary", encoding: "binary" });
    return {
      get: (bucket, key) => table.getBinary(keyOf(bucket, key)),
      write: (ops) =>
        table.batch(() => {
          for (const { bucket, key, value } of ops) {
            if (value === undefined) table.remove(keyOf(bucket, key));
            else table.put(keyOf(bucket, key), value);
          }
        }),
      scan: (bucket, { start, end }) =>
        table
          .getRange({ start: keyOf(bucket, start), end: keyOf(bucket, end) })
          .map(({ key, value }) => [key.subarray(1), value]),
      close: () => root.close(),
    };
  },
});

function keyOf(bucket, key) {
  return Buffer.concat([Buffer.of(1 + BUCKETS.indexOf(bucket)), key]);
}
