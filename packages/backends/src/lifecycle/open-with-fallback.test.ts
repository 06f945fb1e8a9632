import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { DefinedBackend } from "../define/backend.js";
import { otherFormat } from "../errors/other-format.js";
import { loadEngine } from "../load-engine.js";

/** Whether the engines find the files in a form that they don't know. */
let isOtherForm = false;

function checkForm(path: string): void {
  if (isOtherForm) throw otherFormat(path, "library", "it is of another version");
}

// The libraries here read one form alone, the known one, so another one is only claimed.
vi.mock(import("../lmdb/format/verify.js"), async (load) => {
  const original = await load();
  const verifyRoots: typeof original.verifyRoots = (path) => {
    checkForm(path);
    return original.verifyRoots(path);
  };
  return { ...original, verifyRoots };
});
vi.mock(import("../leveldb/format/read-live-files.js"), async (load) => {
  const original = await load();
  const readLiveFiles: typeof original.readLiveFiles = async (directory) => {
    checkForm(directory);
    return original.readLiveFiles(directory);
  };
  return { readLiveFiles };
});

const parent = mkdtempSync(join(tmpdir(), "kvorum-by-library-"));
afterAll(() => rmSync(parent, { recursive: true }));

test.each([
  ["lmdb", "LMDB"],
  ["leveldb", "LevelDB"],
])("a store of %s in another form is read by %s, and the log says so", async (name, library) => {
  const directory = join(parent, name);
  const engine = await loadEngine(name);
  const warnings: string[] = [];
  const open = () => engine.open({ directory, warn: (message) => warnings.push(message) });
  const [key, value] = [Buffer.of(1), Buffer.of(2)];

  isOtherForm = false;
  let store = await open();
  await store.commit([{ bucket: "key", key, value }]);
  await store.close();
  expect(warnings).toEqual([]);

  isOtherForm = true;
  store = await open();
  expect(warnings).toEqual([
    expect.stringMatching(`${directory} has a file format .* use ${library} `),
  ]);
  expect(store.get("key", key)).toEqual(value);
  await store.close();
});

test.each(["lmdb", "leveldb", "sqlite"])("%s?reader=library opens the same store", async (name) => {
  const directory = join(parent, `${name}-chosen`);
  const warn = vi.fn();
  isOtherForm = false;
  for (const [i, reader] of ["library", "direct", "library"].entries()) {
    const store = await (await loadEngine(`${name}?reader=${reader}`)).open({ directory, warn });
    expect(store instanceof DefinedBackend).toBe(reader === "library");
    for (let n = 0; n < i; n++) expect(store.get("key", Buffer.of(n))).toHaveLength(5_000);
    await store.commit([{ bucket: "key", key: Buffer.of(i), value: Buffer.alloc(5_000, i) }]);
    await store.close();
  }
  expect(warn).not.toHaveBeenCalled();
});
