import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { testEngine } from "@kvorum/backends/conformance";
import { expect, test } from "vitest";
import { loadLibrary } from "./library.js";

const built = fileURLToPath(new URL("../dist/engine.js", import.meta.url));

let missing: string | undefined;
try {
  loadLibrary();
} catch (error) {
  missing = (error as Error).message;
  console.log(`skipped: the conformance of RocksDB: ${missing}`);
}

if (missing === undefined) {
  testEngine({
    // The disk that the kit fills has no space for usual buffers: RocksDB goes on when one would fit.
    engine: `${built}?writeBuffer=2MB`,
    // It has a dozen files, and is opened anew for each damage to one.
    test: (name, run) => test(name, run, 180_000),
  });
} else test.skipIf(true)("conformance", () => {});

test.skipIf(missing !== undefined)("RocksDB may compact beside a long compaction", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-rocksdb-"));
  try {
    const { engine } = await import(built);
    await (await engine.open({ directory })).close();
    const newest = readdirSync(directory)
      .sort()
      .findLast((name) => name.startsWith("OPTIONS-"))!;
    expect(readFileSync(join(directory, newest), "utf8")).toContain("max_background_jobs=4");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
