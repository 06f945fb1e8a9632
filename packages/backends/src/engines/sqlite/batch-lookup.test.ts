import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { FastBackend } from "../../port/fast-paths.ts";
import { loadEngine } from "../load-engine.ts";

/** Empty, compressible and large values, with zero bytes, invalid UTF-8 and a frame's first byte. */
const RECORDS = [0, 1, 3, 300, 699, 701, 5_000, 20_000, 300_000, 40, 41, 42].map((length, i) => ({
  bucket: "key" as const,
  key: Buffer.of(0, 0xff, (i * 5) % 12),
  value: Buffer.alloc(length, Buffer.of(i % 2 === 0 ? 0x28 : 0, 0xff, 0, i)),
}));
const KEYS = RECORDS.map(({ key }) => key);

function texts(values: readonly (Uint8Array | undefined)[]): (string | undefined)[] {
  return values.map((value) => value && Buffer.from(value).toString("latin1"));
}

describe.each(["sqlite", "sqlite?values=zstd"])("%s", (name) => {
  async function open(directory: string) {
    const store = await (await loadEngine(name)).open({ directory });
    onTestFinished(() => store.close());
    return store as Required<FastBackend>;
  }

  test("getMany returns what was committed with one statement", async () => {
    const store = await open(scratchDirectory("intact"));
    await store.commit(RECORDS);
    const expected = texts(RECORDS.map(({ value }) => value));
    const get = vi.spyOn(store, "get");
    expect(texts(store.getMany(KEYS))).toEqual(expected);
    expect(get).not.toHaveBeenCalled();
    await store.commit([{ ...RECORDS[5]!, value: undefined }]);
    expect(texts(store.getMany(KEYS))).toEqual(expected.with(5, undefined));
  });

  test("a later batch overwrites no value of an earlier one", async () => {
    const store = await open(scratchDirectory("kept"));
    await store.commit(RECORDS);
    const first = store.getMany(KEYS);
    const second = store.getMany(KEYS.toReversed());
    const expected = texts(RECORDS.map(({ value }) => value));
    expect([texts(first), texts(second)]).toEqual([expected, expected.toReversed()]);
    await store.close();
    expect(() => store.getMany(KEYS)).toThrow(expect.objectContaining({ code: "CLOSED" }));
  });

  test.each([0, 7])("getMany names record %i if its checksum is wrong", async (index) => {
    const directory = scratchDirectory("corrupt");
    const marked = { ...RECORDS[index]!, value: Buffer.from("a value to be corrupted") };
    const written = await open(directory);
    await written.commit(RECORDS.with(index, marked));
    await written.close();
    for (const file of readdirSync(directory).map((file) => join(directory, file))) {
      const text = readFileSync(file, "latin1");
      writeFileSync(file, text.replaceAll("be corrupted", "be corrupteD"), "latin1");
    }
    const store = await open(directory);
    const message = expect.stringContaining(`record ${marked.key.toString("hex")}`);
    expect(() => store.getMany(KEYS)).toThrow(
      expect.objectContaining({ code: "CORRUPT", message }),
    );
    expect(store.getMany(KEYS.toSpliced(index, 1))).toHaveLength(KEYS.length - 1);
  });
});
