import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";

test.each([
  ["keeps the bytes of its writes", undefined, 1],
  ["gives them back if it copies them", true, 0],
])("an engine in a thread %s", async (_, copiesWrites, keptBytes) => {
  const place = scratchDirectory("writer");
  const module = join(place, "engine.mjs");
  // It reports as its size how much of the first key it can still read.
  writeFileSync(
    module,
    `import { defineEngine } from "${new URL("../engine-api.ts", import.meta.url)}";
    let first;
    export const engine = defineEngine({
      name: "keeper",
      module: "${pathToFileURL(module)}",
      copiesWrites: ${copiesWrites},
      open: () => ({
        get() {},
        scan: () => [],
        write([{ key }]) { first ??= key; },
        stat: () => ({ sizeBytes: first?.length ?? 0, sizeInUseBytes: 0 }),
      }),
    });`,
  );
  const store = await (await loadEngine(module)).open({ directory: join(place, "store") });
  const sizes: number[] = [];
  for (const key of [Buffer.of(1), Buffer.of(2)]) {
    await store.commit([{ bucket: "key", key, value: key }]);
    sizes.push(store.stat().sizeBytes);
  }
  await store.close();
  expect(sizes).toEqual([1, keptBytes]);
});
