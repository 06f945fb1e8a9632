import { open, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { ChunkMemory } from "../boltfile/chunk-memory.js";
import { toBackendError } from "../common/backend-errors.js";
import type { FastBatch, FastView, PagesMemory } from "../fast-paths.js";
import { FILE_NAME } from "../filestream/format.js";
import { waitMark, writePieces } from "../filestream/write-pieces.js";
import { WAIT_MARK_MS } from "../limits.js";
import { BackendError, BUCKETS, type Bucket, type ScanRange, type View } from "../port.js";
import type { Store } from "./definition.js";

/** What the copies are called in the store's directory, where hard links reach its files. */
const PREFIX = "kvorum-copy-";

/** The files that `Store.copy` has made. */
export interface StoreCopy {
  readonly directory: string;
  readonly names: readonly string[];
}

/**
 * Has the store copy itself into `directory`, its own; nothing is left when that fails.
 * @param number another one for each copy that is there at a time
 */
export async function makeCopy(
  store: Required<Pick<Store, "copy">>,
  { directory: parent, number }: { readonly directory: string; readonly number: number },
): Promise<StoreCopy> {
  const directory = join(parent, `${PREFIX}${number}`);
  try {
    await store.copy(directory);
    const entries = await readdir(directory, { withFileTypes: true });
    const odd = entries.find((entry) => !entry.isFile() || !FILE_NAME.test(entry.name));
    if (odd === undefined) return { directory, names: entries.map(({ name }) => name) };
    const text = "is no file with a name of letters, digits, dots and dashes";
    throw new BackendError("ENGINE", `${join(directory, odd.name)} ${text}`);
  } catch (error) {
    await removeCopies(parent, `${PREFIX}${number}`);
    throw error;
  }
}

/** The one of this name, or all that a process has left in a store's directory. */
export async function removeCopies(directory: string, name?: string): Promise<void> {
  const names = name === undefined ? await readdir(directory) : [name];
  for (const each of names.filter((found) => found.startsWith(PREFIX))) {
    await rm(join(directory, each), { recursive: true, force: true });
  }
}

/**
 * A view with a copy of the store's files at the same moment. Nobody here knows their format, so they
 * are checked by a scan of the view while they are sent: the stream doesn't end in order before every
 * record has been found whole, and a receiver drops one that doesn't.
 */
export class CopiedView implements FastView {
  readonly #view: View;
  readonly #copy: StoreCopy;
  readonly #onClose: (view: CopiedView) => void;
  #closing: Promise<void> | undefined;

  /** Both become this object's. */
  constructor(view: View, copy: StoreCopy, onClose: (view: CopiedView) => void) {
    this.#view = view;
    this.#copy = copy;
    this.#onClose = onClose;
  }

  scan(bucket: Bucket, range?: ScanRange): AsyncIterable<FastBatch> {
    return this.#view.scan(bucket, range);
  }

  async *files(memory: PagesMemory): AsyncGenerator<Buffer, void> {
    let hasFailed = false;
    const checked = this.#check();
    checked.catch(() => {
      hasFailed = true;
    });
    const chunks = new ChunkMemory();
    for (const name of this.#copy.names) {
      for await (const chunk of this.#piecesOf(name, chunks)) {
        if (hasFailed) await checked;
        yield chunk;
        for (const spare of memory.takeSpare()) chunks.give(Buffer.from(spare));
      }
    }
    // Of a large store the check takes minutes longer than the files.
    while (!(await isDoneWithin(checked, WAIT_MARK_MS))) yield waitMark();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      await this.#view.close();
    } finally {
      await rm(this.#copy.directory, { recursive: true, force: true });
      this.#onClose(this);
    }
  }

  async #check(): Promise<void> {
    for (const bucket of BUCKETS) {
      for await (const batch of this.scan(bucket)) batch.packed?.recycle?.();
    }
  }

  async *#piecesOf(name: string, memory: ChunkMemory): AsyncGenerator<Buffer, void> {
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

/** Rejects when the work does. */
function isDoneWithin(work: Promise<void>, durationMs: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = nodeClock.after(durationMs, () => resolve(false));
    work.then(() => resolve(true), reject).finally(() => timer.clear());
  });
}
