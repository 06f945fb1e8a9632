import { BUCKETS, type Bucket, defineEngine, type Store } from "kvorum/engine";

/** Strings in this encoding sort as their bytes do. */
const textOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");

/** A storage engine without files: a member rebuilds its store from the WAL at each start. */
export const engine = defineEngine({
  name: "map",
  persistent: false,
  open(): Store {
    const maps = new Map(BUCKETS.map((name) => [name, new Map<string, Uint8Array>()]));
    const mapOf = (bucket: Bucket) => maps.get(bucket)!;
    return {
      get: (bucket, key) => mapOf(bucket).get(textOf(key)),

      write(ops) {
        for (const { bucket, key, value } of ops) {
          if (value === undefined) mapOf(bucket).delete(textOf(key));
          else mapOf(bucket).set(textOf(key), value);
        }
      },

      scan(bucket, range) {
        const [start, end] = [textOf(range.start), textOf(range.end)];
        return [...mapOf(bucket)]
          .filter(([key]) => start <= key && key < end)
          .sort(([left], [right]) => (left < right ? -1 : 1))
          .map(([key, value]) => [Buffer.from(key, "latin1"), value] as const);
      },
    };
  },
});
