import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";
import type { FastBatch } from "../port/fast-paths.ts";
import type { View } from "../port/port.ts";

const place = scratchDirectory("moments");

const ENGINE_API = JSON.stringify(new URL("../engine-api.ts", import.meta.url).href);

// An engine that keeps moments: each record is a file, and a moment is a list of their names.
const engine = join(place, "moments.mjs");
writeFileSync(
  engine,
  `import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
  import { join } from "node:path";
  import { defineEngine } from ${ENGINE_API};
  const tell = (what) => appendFileSync(${JSON.stringify(join(place, "told"))}, what + "\\n");
  export const engine = defineEngine({
    name: "moments",
    module: ${JSON.stringify(pathToFileURL(engine).href)},
    open({ directory }) {
      if (existsSync(directory + ".short")) throw new Error("Too many open files");
      const records = (names) => names.sort().map((name) => [
        Buffer.from(name, "hex"),
        readFileSync(join(directory, name)),
      ]);
      return {
        get: () => undefined,
        scan: () => [],
        write(ops) {
          for (const { key, value } of ops) writeFileSync(join(directory, key.toString("hex")), value);
        },
        view() {
          const names = readdirSync(directory);
          tell("view");
          return {
            scan(bucket, { start, end }) {
              if (bucket !== "key") throw new Error("Corruption: " + bucket);
              return records(names).filter(([key]) => key.compare(start) >= 0 && key.compare(end) < 0);
            },
            close: () => tell("end of view"),
          };
        },
        close: () => tell("close"),
      };
    },
  });`,
);

async function keysOf(view: View, range = {}): Promise<number[]> {
  const keys: number[] = [];
  for await (const batch of view.scan("key", range)) {
    // Only what came from a thread is packed.
    expect((batch as FastBatch).packed).toBeDefined();
    keys.push(...batch.keys.map((key) => key[0]!));
  }
  return keys;
}

test("views of an engine with a module are held and read in a thread", async () => {
  const put = (number: number) =>
    ({ bucket: "key", key: Buffer.of(number), value: Buffer.of(number) }) as const;
  const store = await (await loadEngine(engine)).open({ directory: join(place, "store") });
  await store.commit([put(1), put(2)]);
  const view = await store.view();
  await store.commit([put(3)]);
  const later = await store.view();
  expect(await keysOf(view)).toEqual([1, 2]);
  expect(await keysOf(later, { start: Buffer.of(2) })).toEqual([2, 3]);
  const damaged = view.scan("lease")[Symbol.asyncIterator]();
  await expect(damaged.next()).rejects.toMatchObject({ code: "CORRUPT" });
  await view.close();
  await expect(keysOf(view)).rejects.toMatchObject({ code: "CLOSED" });
  await store.close();
  const told = readFileSync(join(place, "told"), "utf8").trim().split("\n");
  const both = ["view", "view", "end of view", "end of view"];
  expect(told).toEqual([...both, "close", "close", "close"]);
});

test("a store that the thread could not open is opened for the next view", async () => {
  const directory = join(place, "later");
  const store = await (await loadEngine(engine)).open({ directory });
  writeFileSync(`${directory}.short`, "");
  await expect(store.view().then(keysOf)).rejects.toThrow("Too many open files");
  rmSync(`${directory}.short`);
  expect(await keysOf(await store.view())).toEqual([]);
  await store.close();
});
