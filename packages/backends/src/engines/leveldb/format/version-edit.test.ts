import { appendFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32c } from "@kvorum/base/checksum";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, expect, test } from "vitest";
import { engine } from "../engine.ts";
import { fragmentOf, mask } from "./test-log.ts";
import { readVarint } from "./varint.ts";

const parent = scratchDirectory("format");
const source = join(parent, "source");

beforeAll(async () => {
  const store = await engine.open({ directory: source });
  await store.commit([{ bucket: "lease", key: Buffer.of(1), value: Buffer.alloc(100) }]);
  await store.defragment(() => {});
  await store.commit([{ bucket: "lease", key: Buffer.of(2), value: Buffer.alloc(100) }]);
  await store.close();
});

test.each([
  ["a field of the manifest", "has a field 10", addToManifest(Buffer.of(10, 0))],
  [
    "another order of keys",
    'is "idb_cmp1"',
    addToManifest(Buffer.concat([Buffer.of(1, 8), Buffer.from("idb_cmp1")])),
  ],
  ["a compression", "has compression 2", changeTable(compressDifferently)],
  ["a kind of table", "ends with 0102030405060708", changeTable(endDifferently)],
])("%s of another LevelDB is named as such, not as damage", async (name, reason, change) => {
  const directory = join(parent, name);
  cpSync(source, directory, { recursive: true });
  change(directory);
  const opened = engine.open({ directory });
  await expect(opened).rejects.toMatchObject({
    code: "ENGINE",
    message: expect.stringMatching(
      /classic-level can't read; start with the release that wrote it/,
    ),
  });
  await expect(opened).rejects.toThrow(reason);
});

function addToManifest(edit: Buffer): (directory: string) => void {
  return (directory) => {
    const current = readFileSync(join(directory, "CURRENT"), "latin1").trim();
    appendFileSync(join(directory, current), fragmentOf(edit));
  };
}

function changeTable(change: (table: Buffer) => void): (directory: string) => void {
  return (directory) => {
    const [name] = readdirSync(directory).filter((file) => file.endsWith(".ldb"));
    const table = readFileSync(join(directory, name!));
    change(table);
    writeFileSync(join(directory, name!), table);
  };
}

/** Changes the compression type of the index block, which lies before the 48-byte footer. */
function compressDifferently(table: Buffer): void {
  const typeAt = table.length - 48 - 5;
  const footer = table.subarray(-48);
  // Before it stand the position and the length of the metaindex.
  const metaindexLength = readVarint(footer, readVarint(footer, 0).next);
  const start = readVarint(footer, metaindexLength.next).value;
  table[typeAt] = 2;
  table.writeUInt32LE(mask(crc32c(table.subarray(start, typeAt + 1))), typeAt + 1);
}

function endDifferently(table: Buffer): void {
  table.set([1, 2, 3, 4, 5, 6, 7, 8], table.length - 8);
}
