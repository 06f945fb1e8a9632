import {
  READ_AHEAD_PAGE_BYTES_MAX,
  READ_GAP_BYTES_MAX,
  READ_GROUP_BYTES,
  READ_GROUP_PAGES_MAX,
} from "./limits.js";
import { lengthOf, type PageReader } from "./page-reader.js";

/** Pages that are fetched by one read. */
interface Run {
  readonly ids: number[];
  /** The page behind it. */
  end: number;
}

/**
 * Prefetches the children of one branch, in order. After compactions they are scattered over etcd's
 * file, and one read costs more than the bytes of many pages. So a group of them is requested at
 * once, and nearby pages share one read.
 */
export class ChildPages {
  readonly #reader: PageReader;
  readonly #ids: readonly number[];
  /** The prefetched bytes at each page that was requested but not yet handed out. */
  readonly #heads = new Map<number, Promise<Buffer>>();
  #next = 0;
  #askedTo = 0;

  /** @param ids may be anything: those out of bounds are refused when it is their turn */
  constructor(reader: PageReader, ids: readonly number[]) {
    this.#reader = reader;
    this.#ids = ids;
  }

  /** @throws BackendError as `PageReader.page`; the child after it can be read all the same */
  async next(): Promise<Buffer> {
    this.#askAhead();
    const id = this.#ids[this.#next++]!;
    const head = this.#heads.get(id);
    this.#heads.delete(id);
    return this.#reader.page(id, await head);
  }

  /** The next group is on its way while one is being worked on. */
  #askAhead(): void {
    const reader = this.#reader;
    const { likelyLength, pageSize } = reader;
    const fitting = Math.ceil(READ_GROUP_BYTES / (likelyLength * pageSize));
    const count = Math.min(fitting, READ_GROUP_PAGES_MAX);
    if (this.#askedTo >= Math.min(this.#next + count, this.#ids.length)) return;
    const group = this.#ids.slice(this.#askedTo, this.#askedTo + count);
    this.#askedTo += count;
    const ids = group.filter((id) => reader.has(id)).sort((a, b) => a - b);
    for (const run of runsOf(ids, likelyLength, READ_GAP_BYTES_MAX / pageSize)) this.#ask(run);
  }

  #ask({ ids, end }: Run): void {
    const reader = this.#reader;
    const first = ids[0]!;
    const reading = reader.read(first, end - first);
    for (const id of ids) {
      const head = reading.then((bytes) => {
        const rest = bytes.subarray((id - first) * reader.pageSize);
        const size = lengthOf(rest) * reader.pageSize;
        const isCutOff = size > rest.length && size <= READ_AHEAD_PAGE_BYTES_MAX;
        return isCutOff ? reader.read(id, lengthOf(rest)) : rest;
      });
      // A read that fails before anybody awaits it must not end the process.
      head.catch(() => {});
      this.#heads.set(id, head);
    }
  }
}

/** @param ids ascending */
function runsOf(ids: readonly number[], length: number, gapMax: number): Run[] {
  const runs: Run[] = [];
  for (const id of ids) {
    const run = runs.at(-1);
    if (run === undefined || id > run.end + gapMax) {
      runs.push({ ids: [id], end: id + length });
    } else {
      run.ids.push(id);
      run.end = id + length;
    }
  }
  return runs;
}
