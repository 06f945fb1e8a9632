import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { assertRecords, collectNow, Model, noise, testEngine } from "@kvorum/conformance";
import { test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";
import type { Op } from "../port/port.ts";
import { COSTLY } from "./test-kit.ts";

/**
 * What the kit asks of an engine and a library alone does not do, with the reason. Everything else of
 * the kit applies, also where Kvorum does not read the files by itself.
 */
const BEYOND_LIBRARY: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  lmdb: {
    "damage to a file is reported, never passed on":
      "LMDB trusts its pages: a damaged one hides records, or ends the process",
  },
  leveldb: {
    "damage to a file is reported, never passed on":
      "LevelDB skips commits that are damaged in its log",
  },
};

type Name = "lmdb" | "leveldb" | "sqlite";

/** The engine that reads and writes the stores of `name` by the calls of its library alone. */
function byLibrary(name: Name): string {
  return fileURLToPath(new URL(`../engines/${name}/by-library.ts`, import.meta.url));
}

/** Runs the conformance kit on that engine. */
export function testKitByLibrary(name: Name): void {
  testEngine({
    engine: byLibrary(name),
    test(title, run) {
      if (COSTLY.test(title)) return;
      const reason = BEYOND_LIBRARY[name]?.[title];
      if (reason !== undefined)
        console.log(`${name} by its library: skipped "${title}": ${reason}`);
      test.skipIf(reason !== undefined)(title, run);
    },
  });
}

/** Tests that it shares its stores with the usual engine. */
export function testByLibrary(name: Name): void {
  test("stores go from one way to the other and back", async () => {
    const buckets = ["authUsers", "key"] as const;
    const parent = scratchDirectory("by-library");
    const directory = join(parent, "store");
    const model = new Model();
    for (const [i, engine] of [name, byLibrary(name), name].entries()) {
      const store = await (await loadEngine(engine)).open({ directory });
      for (const bucket of buckets) {
        assertRecords(await collectNow(store, bucket), model.scan(bucket));
      }
      const ops = [10, 2_000].flatMap((length) =>
        buckets.map((bucket): Op => {
          const key = Buffer.alloc(length, i);
          return { bucket, key, value: noise(4 * length, length) };
        }),
      );
      await store.commit(ops);
      model.apply(ops);
      await store.close();
    }
  });
}
