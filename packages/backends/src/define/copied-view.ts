import { join } from "node:path";
import { lstat, nodeClock, open, readdir, rm } from "@kvorum/base/node";
import type { FastBatch, FastView } from "../port/fast-paths.ts";
import type { PagesMemory } from "../port/packed-formats.ts";
import { BackendError, BUCKETS, type Bucket, type ScanRange, type View } from "../port/port.ts";
import { toBackendError } from "../shared/errors/backend-errors.ts";
import { ChunkMemory } from "../snapshot/boltfile/chunk-memory.ts";
import { FILE_NAME } from "../snapshot/filestream/format.ts";
import { waitMark, writePieces } from "../snapshot/filestream/write-pieces.ts";
import type { Store } from "./definition.ts";
import { WAIT_MARK_MS } from "./limits.ts";

/** Name prefix of the copies. They live in the store's directory, so that hard links work. */
export const COPY_PREFIX = "kvorum-copy-";

/** The files that `Store.copy` has made. */
export interface StoreCopy {
  readonly directory: string;
  readonly names: readonly string[];
  /** The store's own check of one file, if it has one. */
  readonly isWhole: Store["isWhole"];
}

/**
 * Calls the store's `copy` to make a copy inside the store's `directory`. Cleans up on failure.
 * @param number unique among the copies that exist at the same time
 */
export async function makeCopy(
  store: Store,
  { directory: parent, number }: { readonly directory: string; readonly number: number },
): Promise<StoreCopy> {
  const directory = join(parent, `${COPY_PREFIX}${number}`);
  try {
    await store.copy!(directory);
    const names = await readdir(directory);
    for (const name of names) {
      const path = join(directory, name);
      if (FILE_NAME.test(name) && (await lstat(path)).isFile()) continue;
      const text = "is no file with a name of letters, digits, dots and dashes";
      throw new BackendError("ENGINE", `${path} ${text}`);
    }
    return { directory, names, isWhole: store.isWhole?.bind(store) };
  } catch (error) {
    await removeCopies(parent, `${COPY_PREFIX}${number}`);
    throw error;
  }
}

/** Removes the named copy, or all copies that a process left in a store's directory. */
export async function removeCopies(directory: string, name?: string): Promise<void> {
  const names = name === undefined ? await readdir(directory) : [name];
  for (const each of names.filter((found) => found.startsWith(COPY_PREFIX))) {
    await rm(join(directory, each), { recursive: true, force: true });
  }
}

/**
 * A view plus a copy of the store's files from the same moment. The files are verified while they
 * are sent. The stream ends cleanly only if all are intact; otherwise the receiver discards it. The
 * store verifies each file if it has `isWhole`. If not, or once a file is in doubt, a full scan of
 * the view decides.
 */
export class CopiedView implements FastView {
  readonly #view: View;
  readonly #copy: StoreCopy;
  readonly #onClose: () => void;
  /** The store's check of the file that is being sent. */
  #fileCheck: Promise<unknown> | undefined;
  #closing: Promise<void> | undefined;

  /** Takes ownership of `view` and `copy`. */
  constructor(view: View, copy: StoreCopy, onClose: () => void) {
    this.#view = view;
    this.#copy = copy;
    this.#onClose = onClose;
  }

  scan(bucket: Bucket, range?: ScanRange): AsyncIterable<FastBatch> {
    return this.#view.scan(bucket, range);
  }

  async *files(memory: PagesMemory): AsyncGenerator<Buffer, void> {
    const chunks = new ChunkMemory();
    let scan = this.#copy.isWhole === undefined ? inBackground(this.#scanAll()) : undefined;
    for (const name of this.#copy.names) {
      // Verify and send the file concurrently, so that it is read from disk only once.
      const check = scan === undefined ? inBackground(this.#isWhole(name)) : undefined;
      this.#fileCheck = check?.result;
      for await (const chunk of this.#chunksOf(name, chunks)) {
        if (scan?.hasFailed) await scan.result;
        yield chunk;
        for (const spare of memory.takeSpare()) chunks.give(Buffer.from(spare));
      }
      if (check !== undefined && !(yield* marksUntil(check.result)))
        scan = inBackground(this.#scanAll());
    }
    // On a large store, the scan takes minutes longer than sending the files.
    if (scan !== undefined) yield* marksUntil(scan.result);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      // Wait for the check, since the store may be closed next.
      await Promise.allSettled([this.#fileCheck]);
      await this.#view.close();
    } finally {
      await rm(this.#copy.directory, { recursive: true, force: true }).finally(this.#onClose);
    }
  }

  async #isWhole(name: string): Promise<boolean> {
    const path = join(this.#copy.directory, name);
    try {
      return (await this.#copy.isWhole?.(path)) === true;
    } catch (error) {
      throw toBackendError(error, path);
    }
  }

  async #scanAll(): Promise<void> {
    for (const bucket of BUCKETS) {
      for await (const batch of this.scan(bucket)) batch.packed?.recycle?.();
    }
  }

  async *#chunksOf(name: string, memory: ChunkMemory): AsyncGenerator<Buffer, void> {
    const path = join(this.#copy.directory, name);
    try {
      const file = await open(path, "r");
      try {
        const { size: sizeBytes } = await file.stat();
        const read = async (into: Buffer, position: number): Promise<number> =>
          (await file.read(into, 0, into.length, position)).bytesRead;
        yield* writePieces([{ owner: "engine", name, sizeBytes, read }], memory);
      } finally {
        await file.close();
      }
    } catch (error) {
      throw toBackendError(error, path);
    }
  }
}

/** Background work whose result is awaited later, or never. */
interface Beside<Result> {
  readonly result: Promise<Result>;
  hasFailed: boolean;
}

function inBackground<Result>(result: Promise<Result>): Beside<Result> {
  const work = { result, hasFailed: false };
  result.catch(() => {
    work.hasFailed = true;
  });
  return work;
}

/** Yields keep-alive marks until `work` settles, so that the stream does not time out. */
async function* marksUntil<Result>(work: Promise<Result>): AsyncGenerator<Buffer, Result> {
  while (!(await isDoneWithin(work, WAIT_MARK_MS))) yield waitMark();
  return work;
}

/** Rejects when the work does. */
function isDoneWithin(work: Promise<unknown>, durationMs: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = nodeClock.after(durationMs, () => resolve(false));
    work.then(() => resolve(true), reject).finally(() => timer.clear());
  });
}
