import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, noise, revisionKey } from "@kvorum/conformance";
import { beforeAll, expect, test } from "vitest";
import { engine } from "../engine.ts";
import { readLiveFiles } from "../format/read-live-files.ts";
import type { StoredRange } from "../format/record-cursor.ts";
import type { StoreFiles } from "../format/store-files.ts";
import type { LiveTable } from "../format/version-edit.ts";
import { FIRST_KEY, LAST_KEY, storedKey } from "../key-codec.ts";
import { openStore } from "../open-store.ts";
import { StoreView } from "../thread/store-view.ts";
import { linkTables, releaseLinks, removeLinks } from "./table-links.ts";
import { UnverifiedTables } from "./unverified-tables.ts";

const parent = scratchDirectory("unverified");
const directory = join(parent, "store");
const COMMITS = 30;
let tables: LiveTable[];

beforeAll(async () => {
  const store = await engine.open({ directory });
  for (let commit = 0; commit < COMMITS; commit++) {
    await store.commit(
      Array.from({ length: 20 }, (_, sub) => {
        return { bucket: "key", key: revisionKey(commit, sub), value: noise(15_000, commit + sub) };
      }),
    );
  }
  await store.defragment(() => {});
  await store.close();
  tables = [...(await readLiveFiles(directory))!.tables.values()];
});

test("a key is known to be right when its own blocks are whole, whatever else is damaged", async () => {
  await damaged(async (path) => {
    const linked = (await linkTables(directory, tables))!;
    const unverified = new UnverifiedTables(directory, linked);
    unverified.check(rangeOf(0));
    unverified.check(rangeOf(COMMITS - 1));
    expect(() => {
      for (let commit = 0; commit < COMMITS; commit++) unverified.check(rangeOf(commit));
    }).toThrow(path);
    expect(() => {
      for (const _ of unverified.steps(() => true));
    }).toThrow(path);
    unverified.close();
    await removeLinks(linked.links);
  });
});

test("a table that LevelDB has replaced is checked, and then its space comes back", async () => {
  await damaged(async (path) => {
    const linked = (await linkTables(directory, tables))!;
    const unverified = new UnverifiedTables(directory, linked);
    const bytes = readFileSync(path);
    rmSync(path);
    const isLive = (number: number) => path !== pathOf(number);
    expect(() => {
      for (const _ of unverified.steps(isLive));
    }).toThrow(path);
    expect(readdirSync(linked.links).length).toBe(tables.length);
    unverified.close();
    await removeLinks(linked.links);
    writeFileSync(path, bytes);
  });
  const linked = (await linkTables(directory, tables))!;
  for (const _ of new UnverifiedTables(directory, linked).steps(() => true));
  expect(linksLeft()).toEqual([]);
});

test("a store finds its corruption in the background and fails with it", async () => {
  await damaged(async (path) => {
    const store = await engine.open({ directory });
    await expect.poll(() => store.commit([]).then(() => undefined, String)).toContain(path);
    await store.close();
    expect(linksLeft()).toEqual([]);
  });
});

test("corruption in a table that LevelDB replaced before the check is still reported after a restart", async () => {
  const copy = join(parent, "replaced");
  cpSync(directory, copy, { recursive: true });
  const { links } = (await linkTables(copy, tables))!;
  const library = await openStore(copy);
  // With a deletion beside each table, none is only moved.
  for (const { smallest } of tables) await library.del(Buffer.concat([smallest, Buffer.of(0)]));
  await library.compactRange(FIRST_KEY, LAST_KEY);
  await library.close();
  await releaseLinks(copy, links);
  const kept = join(links, readdirSync(links).sort()[1]!);
  const bytes = readFileSync(kept);
  writeFileSync(kept, Buffer.from(bytes).fill(1, bytes.length >> 1, (bytes.length >> 1) + 4));
  for (let start = 0; start < 2; start++) {
    await expect(engine.open({ directory: copy })).rejects.toThrow(kept);
  }
  writeFileSync(kept, bytes);
  await (await engine.open({ directory: copy })).close();
  expect(readdirSync(copy)).not.toContain(basename(links));
});

test("no files are sent that may have been made of a damaged table", async () => {
  await damaged(async (path) => {
    const linked = (await linkTables(directory, tables))!;
    const unverified = new UnverifiedTables(directory, linked);
    const successors = { has: () => false, toSend: () => [] } as unknown as StoreFiles;
    const view = new StoreView(directory, successors, {
      tables: unverified,
      pause() {},
      resume() {},
    });
    expect(() => [...view.files()]).toThrow(path);
    unverified.close();
    await removeLinks(linked.links);
  });
});

test("a defragmentation right after the start leaves no replaced table behind", async () => {
  const copy = join(parent, "emptied");
  cpSync(directory, copy, { recursive: true });
  const store = await engine.open({ directory: copy });
  // A scan under way holds the check up, so that the compaction comes first.
  const view = await store.view();
  await view.scan("key")[Symbol.asyncIterator]().next();
  const keys = Array.from({ length: COMMITS }, (_, commit) => revisionKey(commit, 0));
  await store.commit(keys.map((key) => ({ bucket: "key", key, value: undefined })));
  let closed: Promise<void> | undefined;
  await store.defragment(({ doneBytes, totalBytes }) => {
    if (doneBytes === totalBytes) closed ??= view.close();
  });
  await closed;
  await store.close();
  expect(readdirSync(copy).filter((name) => name.startsWith("unverified"))).toEqual([]);
});

test.each(["EPERM", "EXDEV"])("without hard links (%s) a store is checked first", async (code) => {
  const refuse = (): void => {
    throw Object.assign(new Error("refused"), { code });
  };
  expect(await linkTables(directory, tables, refuse)).toBeUndefined();
  expect(linksLeft()).toEqual([]);
});

test("files that a killed process has left do no harm", async () => {
  await linkTables(directory, tables);
  const store = await engine.open({ directory });
  expect((await collectNow(store, "key")).length).toBe(COMMITS * 20);
  await store.close();
  expect(linksLeft()).toEqual([]);
});

/** Runs something while a block in the middle of the middle table is corrupt. */
async function damaged(run: (path: string) => Promise<void>): Promise<void> {
  const sorted = [...tables].sort((a, b) => a.smallest.compare(b.smallest));
  const { number } = sorted[sorted.length >> 1]!;
  const path = pathOf(number);
  const bytes = readFileSync(path);
  const changed = Buffer.from(bytes);
  changed[bytes.length >> 1]! ^= 1;
  writeFileSync(path, changed);
  try {
    await run(path);
  } finally {
    writeFileSync(path, bytes);
  }
}

function pathOf(number: number): string {
  return join(directory, `${String(number).padStart(6, "0")}.ldb`);
}

function linksLeft(): string[] {
  return readdirSync(directory).filter((name) => name.startsWith("unverified"));
}

function rangeOf(commit: number): StoredRange {
  return {
    gte: storedKey("key", revisionKey(commit, 0)),
    lt: storedKey("key", revisionKey(commit + 1, 0)),
  };
}
