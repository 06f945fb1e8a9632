import {
  READ_GAP_BYTES_MAX,
  READ_GROUP_BYTES,
  READ_GROUP_PAGES_MAX,
  READ_GROUP_RUNS_MAX,
} from "./limits.ts";
import type { PageReader } from "./page-reader.ts";

/** Consecutive children that are requested together, into one buffer of the reader's pool. */
interface Group {
  /** The index of the child after its last. */
  readonly end: number;
  readonly memory: Buffer;
  /** For each page id, the read that has it. */
  readonly runs: ReadonlyMap<number, Run>;
  /** Resolves when all its reads have ended; undefined once they have. */
  reading: Promise<void> | undefined;
}

/** The pages `[first, end)`, which one read fetches. */
interface Run {
  readonly first: number;
  end: number;
  /** Undefined until the read has succeeded. */
  bytes: Buffer | undefined;
  error: unknown;
}

/**
 * Prefetches the children of one branch, in order. After compactions they are scattered over etcd's
 * file, and one read costs more than the bytes of many pages. So a group of them is requested at
 * once, and nearby pages share one read. The next group is read while the caller works on one.
 */
export class ChildPages {
  readonly #reader: PageReader;
  readonly #ids: readonly number[];
  /** The group of the next child, and the one after it. */
  readonly #groups: Group[] = [];
  /** Holds the last child, if that was longer than its group's read. */
  #longPage: Buffer | undefined;
  #next = 0;

  /** @param ids may be anything: those out of bounds are refused when it is their turn */
  constructor(reader: PageReader, ids: readonly number[]) {
    this.#reader = reader;
    this.#ids = ids;
  }

  /**
   * The next child, whose bytes are valid until the next call or `end`. Most children have been
   * read already, and come without a promise.
   * @throws BackendError as `PageReader.page`; the child after it can be read all the same
   */
  next(): Buffer | Promise<Buffer> {
    const groups = this.#groups;
    this.#releaseLongPage();
    if (groups[0]?.end === this.#next) this.#reader.memory.give(groups.shift()!.memory);
    while (groups.length < 2) {
      const start = groups.at(-1)?.end ?? this.#next;
      if (start >= this.#ids.length) break;
      groups.push(this.#request(start));
    }
    const id = this.#ids[this.#next++]!;
    const group = groups[0]!;
    return group.reading?.then(() => this.#pageOf(group, id)) ?? this.#pageOf(group, id);
  }

  /** Returns the memory to the pool. Call it only after the last child, when no read is running. */
  end(): void {
    this.#releaseLongPage();
    for (const { memory } of this.#groups.splice(0)) this.#reader.memory.give(memory);
  }

  #pageOf({ runs }: Group, id: number): Buffer | Promise<Buffer> {
    const reader = this.#reader;
    reader.requirePage(id);
    const { first, bytes, error } = runs.get(id)!;
    if (bytes === undefined) throw error;
    const start = (id - first) * reader.pageSize;
    const size = reader.sizeOf(id, bytes, start);
    if (start + size <= bytes.length) return bytes.subarray(start, start + size);
    this.#longPage = reader.memory.take(size);
    return reader.read(id, this.#longPage.subarray(0, size));
  }

  #releaseLongPage(): void {
    if (this.#longPage !== undefined) this.#reader.memory.give(this.#longPage);
    this.#longPage = undefined;
  }

  #request(start: number): Group {
    const reader = this.#reader;
    const { likelyLength, pageSize } = reader;
    const fitting = Math.ceil(READ_GROUP_BYTES / (likelyLength * pageSize));
    let ids = this.#ids.slice(start, start + Math.min(fitting, READ_GROUP_PAGES_MAX));
    let runs = runsOf(ids, reader);
    if (runs.all.length > READ_GROUP_RUNS_MAX || runs.pages * pageSize > 2 * READ_GROUP_BYTES) {
      ids = ids.slice(0, READ_GROUP_RUNS_MAX);
      runs = runsOf(ids, reader);
    }
    const memory = reader.memory.take(runs.pages * pageSize);
    let at = 0;
    const reads = runs.all.map(async (run) => {
      const into = memory.subarray(at, at + (run.end - run.first) * pageSize);
      at += into.length;
      try {
        run.bytes = await reader.read(run.first, into);
      } catch (error) {
        // It is thrown for each child of this run, when it is that child's turn.
        run.error = error;
      }
    });
    const reading = Promise.all(reads).then(() => {
      group.reading = undefined;
    });
    const group: Group = { end: start + ids.length, memory, runs: runs.byId, reading };
    return group;
  }
}

/** Plans the reads for these pages, leaving out those that are out of bounds. */
function runsOf(ids: readonly number[], reader: PageReader) {
  const { likelyLength, pageCount, pageSize } = reader;
  const all: Run[] = [];
  const byId = new Map<number, Run>();
  for (const id of ids.filter((each) => reader.has(each)).sort((a, b) => a - b)) {
    let run = all.at(-1);
    if (run === undefined || id > run.end + READ_GAP_BYTES_MAX / pageSize) {
      run = { first: id, end: id, bytes: undefined, error: undefined };
      all.push(run);
    }
    run.end = Math.min(id + likelyLength, pageCount);
    byId.set(id, run);
  }
  return { all, byId, pages: all.reduce((sum, { first, end }) => sum + end - first, 0) };
}
