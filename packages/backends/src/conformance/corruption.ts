import assert from "node:assert/strict";
import { cp, open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { latin1ToBytes } from "@kvorum/base";
import { type Backend, BackendError, type Bucket, type Engine, type Op } from "../port.js";
import { assertBytes, assertRecords, type TextRecord } from "./assertions.js";
import { type ConformanceContext, collectNow } from "./context.js";
import { requireDataInDirectory } from "./directory.js";
import { Model, noise, revisionKey } from "./model.js";

const NAME = "damage to a file is reported, never passed on";
const DAMAGED_BYTES = 64;
/** Where each file is corrupted, as fractions of its length. */
const PLACES = [0.2, 0.5, 0.8];
const FILLED: readonly Bucket[] = ["key", "lease", "authUsers"];

/**
 * Flips bytes in each file of a store and opens it. The engine must either report "CORRUPT" with a
 * path of the store, at open or in a read, or return correct data. That is, a scan that ends
 * without an error is complete, and `get` returns the right value unless a scan has reported the
 * corruption.
 */
export function testCorruption(context: ConformanceContext): void {
  context.test(NAME, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    await requireDataInDirectory(context, engine, directory);
    const expected = await build(engine, directory);
    const files = await filesWithin(directory);
    let reported = 0;
    for (const file of files) {
      const { size } = await stat(join(directory, file));
      const positions = new Set(PLACES.map((place) => positionOf(size, place)));
      const inspections = [...positions].map(async (position) => {
        const copy = `${directory}-${file.replaceAll("/", "-")}-${position}`;
        await cp(directory, copy, { recursive: true });
        await damage(join(copy, file), position);
        if (await inspect(engine, copy, expected)) reported++;
      });
      // Each is left to its end, as it works in the directory that goes with the test.
      await Promise.allSettled(inspections);
      await Promise.all(inspections);
      context.noteProgress();
    }
    assert.ok(
      reported > 0,
      "64 bytes were corrupted in every file, and no read or open reported it: keep a checksum of " +
        "each record, as defineEngine does",
    );
  });
}

/** What a store must hold in each bucket that has records, in order. */
type Content = ReadonlyMap<Bucket, readonly TextRecord[]>;

async function build(engine: Engine, directory: string): Promise<Content> {
  const model = new Model();
  const store = await engine.open({ directory });
  for (let commit = 0; commit < 12; commit++) {
    const ops: Op[] = [];
    for (let sub = 0; sub < 400; sub++) {
      const bucket = FILLED[sub % 20 === 0 ? 1 + (commit % 2) : 0]!;
      const length = sub === 7 ? 30_000 : 20 + ((commit * 31 + sub * 17) % 600);
      ops.push({ bucket, key: revisionKey(commit, sub), value: noise(length, commit + sub) });
    }
    await store.commit(ops);
    model.apply(ops);
  }
  await store.close();
  return new Map(FILLED.map((bucket) => [bucket, model.scan(bucket)]));
}

async function filesWithin(directory: string): Promise<string[]> {
  const names = await readdir(directory, { recursive: true });
  const files: string[] = [];
  for (const name of names.sort()) {
    const found = await stat(join(directory, name));
    if (found.isFile() && found.size > 0) files.push(name);
  }
  return files;
}

function positionOf(size: number, place: number): number {
  return Math.max(0, Math.min(Math.floor(size * place), size - DAMAGED_BYTES));
}

/** Inverts some bytes of a file. */
export async function damage(path: string, position: number): Promise<void> {
  const handle = await open(path, "r+");
  try {
    const bytes = Buffer.alloc(DAMAGED_BYTES);
    const { bytesRead } = await handle.read(bytes, 0, DAMAGED_BYTES, position);
    for (let i = 0; i < bytesRead; i++) bytes[i] = ~bytes[i]!;
    await handle.write(bytes, 0, bytesRead, position);
  } finally {
    await handle.close();
  }
}

/** Checks how a corrupt store behaves; true if it reported the corruption. */
async function inspect(engine: Engine, directory: string, content: Content): Promise<boolean> {
  let store: Backend;
  try {
    store = await engine.open({ directory });
  } catch (error) {
    checkError(error, directory);
    return true;
  }
  let reported = false;
  try {
    for (const [bucket, expected] of content) {
      const told = await inspectBucket(store, { bucket, expected, directory });
      reported ||= told;
    }
  } finally {
    await store.close();
  }
  return reported;
}

async function inspectBucket(
  store: Backend,
  options: { bucket: Bucket; expected: readonly TextRecord[]; directory: string },
): Promise<boolean> {
  const { bucket, expected, directory } = options;
  let told = false;
  try {
    const records = await collectNow(store, bucket);
    assertRecords(records, expected, `${directory}: a scan that reported no corruption`);
  } catch (error) {
    if (error instanceof assert.AssertionError) throw error;
    checkError(error, directory);
    told = true;
  }
  for (const [key, value] of expected) {
    try {
      const found = store.get(bucket, latin1ToBytes(key));
      if (found !== undefined || !told) {
        assertBytes(found, latin1ToBytes(value), `${directory}: a value that get passed on`);
      }
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      checkError(error, directory);
      told = true;
    }
  }
  return told;
}

/** Asserts that an error reports corruption within the directory. */
export function checkError(error: unknown, directory: string): void {
  assert.ok(
    error instanceof BackendError,
    `corruption must be reported as a BackendError, not: ${String(error)}`,
  );
  const { code, message } = error;
  assert.ok(
    code === "CORRUPT",
    `corruption must have the code "CORRUPT", not "${code}": ${message}`,
  );
  assert.ok(
    message.includes(directory),
    `an error about corruption must name the file: ${message}`,
  );
}
