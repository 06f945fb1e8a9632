import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { appendFile, cp, mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import type { FastBackend, FastEngine, FastView } from "@kvorum/backends";
import { BackendError, type Op } from "@kvorum/backends";
import { ChunkMemory } from "@kvorum/backends/boltfile";
import { endMark, readPieces } from "@kvorum/backends/filestream";
import { type ConformanceContext, collect, collectNow } from "../context.ts";
import { assertRecords } from "./assertions.ts";
import { damage } from "./damage/corruption.ts";
import { noise, revisionKey } from "./model.ts";

const NAME = "the files that another member gets are the store of one moment";
const DAMAGE_NAME = "damage to a file does not reach another member";
/** How many of the largest files are corrupted. Some engines keep small and large values apart. */
const DAMAGED_FILES = 2;

/** Checks the engines that can send their store to another member as files (`fileForm`). */
export function testFiles(context: ConformanceContext): void {
  context.test(NAME, async (engine: FastEngine, directory) => {
    if (engine.fileForm === undefined) return context.skip("the engine has no fileForm");
    const store: FastBackend = await engine.open({ directory });
    const other = `${directory}-other`;
    try {
      await store.commit(generation(1));
      await store.defragment(() => {});
      await store.commit(generation(2).slice(100));
      const view = await store.view({ files: true });
      assert.ok(view.files !== undefined, "an engine with a fileForm has to copy its store");
      await store.commit(generation(3));
      await store.defragment(() => {});
      await saveFiles(view, other);
      const copy = await engine.open({ directory: other });
      const found = await collectNow(copy, "key").finally(() => copy.close());
      assertRecords(found, await collect(view, "key"), "a scan of the copy");
      await view.close();
    } finally {
      await store.close();
    }
    const left = (await readdir(directory)).filter((name) => name.includes("copy"));
    assert.deepEqual(left, [], "a copy is left in the store's directory");
  });

  context.test(DAMAGE_NAME, async (engine: FastEngine, directory) => {
    if (engine.fileForm === undefined) {
      return context.skip("the engine has no fileForm");
    }
    const store = await engine.open({ directory });
    await store.commit(generation(1).map((op, i) => ({ ...op, value: noise(i * 10, i) })));
    await store.defragment(() => {});
    const expected = await collectNow(store, "key").finally(() => store.close());
    const files = (await readdir(directory))
      .map((name) => ({ name, stat: statSync(join(directory, name)) }))
      .filter(({ stat }) => stat.isFile())
      .sort((left, right) => right.stat.size - left.stat.size);
    for (const { name, stat } of files.slice(0, DAMAGED_FILES)) {
      const damaged = `${directory}-${name}`;
      await cp(directory, damaged, { recursive: true });
      await damage(join(damaged, name), Math.floor(stat.size / 2));
      const other = `${damaged}-other`;
      if (!(await sendUnlessDamaged(engine, { from: damaged, to: other }))) continue;
      const copy = await engine.open({ directory: other });
      const found = await collectNow(copy, "key").finally(() => copy.close());
      assertRecords(found, expected, `a copy that was sent with corruption in ${name}`);
    }
  });
}

/**
 * Copies a store as it would be sent.
 * @returns false if the sender reported corruption
 */
async function sendUnlessDamaged(
  engine: FastEngine,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<boolean> {
  let store: FastBackend | undefined;
  try {
    store = await engine.open({ directory: from });
    await saveFiles(await store.view({ files: true }), to);
    return true;
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    return false;
  } finally {
    await store?.close();
  }
}

async function saveFiles(view: FastView, directory: string): Promise<void> {
  const chunks: Buffer[] = [];
  for await (const chunk of view.files!(new ChunkMemory())) chunks.push(chunk);
  const stream = Buffer.concat([...chunks, endMark()]);
  let at = 0;
  const read = async (count: number): Promise<Buffer> => {
    at += count;
    return stream.subarray(at - count, at);
  };
  await mkdir(directory);
  for await (const { name, payload } of readPieces({ read, end: async () => {} })) {
    await appendFile(join(directory, name), payload);
  }
}

/** A commit with both small and large values, which some engines keep in separate files. */
function generation(number: number): Op[] {
  return Array.from({ length: 500 }, (_, i) => {
    const value = Buffer.alloc(i % 2 === 0 ? 50 : 5_000, `${number} ${i} `);
    return { bucket: "key", key: revisionKey(i, 0), value };
  });
}
