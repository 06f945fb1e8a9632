import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { testEngine } from "@kvorum/backends/conformance";
import { expect, test, vi } from "vitest";
import { HELD_BYTES_MIN } from "./disk-pace.js";
import { loadLibrary } from "./library.js";
import { isLinux, openFilesIn, PATIENCE } from "./test-files.js";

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

test.skipIf(missing !== undefined || !isLinux)(
  "the large files of a store are held from its first write until it is closed",
  async () => {
    const directory = realpathSync(mkdtempSync(join(tmpdir(), "kvorum-rocksdb-")));
    const { engine } = await import(built);
    const backend = await engine.open({ directory });
    try {
      // RocksDB leaves alone a file whose number it has not reached.
      writeFileSync(join(directory, "999999.blob"), Buffer.alloc(HELD_BYTES_MIN));
      await backend.commit([{ bucket: "key", key: Buffer.from("k"), value: Buffer.from("v") }]);
      await vi.waitFor(() => expect(openFilesIn(directory)).toContain("999999.blob"), PATIENCE);
    } finally {
      await backend.close();
      rmSync(directory, { recursive: true });
    }
    expect(openFilesIn(directory)).toEqual([]);
  },
);
