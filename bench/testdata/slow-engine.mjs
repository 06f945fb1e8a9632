import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { deserialize, serialize } from "node:v8";
import { BUCKETS, defineEngine } from "@kvorum/backends/define";

/**
 * A negative control for the bench: `?read=5` takes 5 ms for each record that it reads, and
 * `?commit=2` takes 2 ms for each that it writes. It saves its data only when it is closed.
 * `?reports=1000000` makes `stat()` claim that many bytes, and `url` stands for a secret.
 */
export const engine = defineEngine({
  name: "slow",
  settings: { read: 0, commit: 0, reports: 0, url: "" },

  open({ directory, settings }) {
    const path = join(directory, "data");
    const buckets = existsSync(path)
      ? deserialize(readFileSync(path))
      : new Map(BUCKETS.map((name) => [name, new Map()]));
    const nameOf = (key) => Buffer.from(key).toString("hex");
    const never = new Int32Array(new SharedArrayBuffer(4));
    return {
      get(bucket, key) {
        if (bucket === "key" && settings.read > 0) Atomics.wait(never, 0, 0, settings.read);
        return buckets.get(bucket).get(nameOf(key));
      },

      scan(bucket, { start, end }) {
        const [records, from, to] = [buckets.get(bucket), nameOf(start), nameOf(end)];
        const names = [...records.keys()].filter((name) => name >= from && name < to).sort();
        return names.map((name) => [Buffer.from(name, "hex"), records.get(name)]);
      },

      async write(ops) {
        await setTimeout(settings.commit * ops.length);
        for (const { bucket, key, value } of ops) {
          if (value === undefined) buckets.get(bucket).delete(nameOf(key));
          else buckets.get(bucket).set(nameOf(key), Buffer.from(value));
        }
      },

      stat: () => ({ sizeBytes: settings.reports, sizeInUseBytes: settings.reports }),

      close: () => writeFileSync(path, serialize(buckets)),
    };
  },
});
