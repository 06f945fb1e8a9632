import type { File } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";
import { ChildPages } from "./child-pages.ts";
import { FIRST_DATA_PAGE, formatError } from "./format.ts";
import { PROBLEMS_MAX, TREE_LEVELS_MAX } from "./limits.ts";
import type { Meta } from "./meta.ts";
import {
  type LeafVisitor,
  type PagePlace,
  type ParsedPage,
  parsePage,
  readBranch,
  visitLeaf,
} from "./page.ts";
import type { PageReader } from "./page-reader.ts";
import { bucketRoot, openPages, readFreelist } from "./read.ts";
import { type LeafVisit, PageSet } from "./tree-cursor.ts";

export interface BoltCheck {
  /** What is wrong, in the order found; empty for a sound file. At most `PROBLEMS_MAX`. */
  readonly problems: readonly string[];
  /** Pages below the high-water mark that no bucket, meta page or stored freelist uses. */
  readonly freePages: number;
}

/**
 * Called for each leaf of each top-level bucket, in the order of names and keys; at least once for
 * a bucket. The leaf's bytes are valid until the next call.
 * @returns what sees the leaf's elements as they are checked
 */
export type BucketReader = (bucket: string, leaf: LeafVisit) => LeafVisitor;

/**
 * Checks the whole file as bbolt's `Tx.Check` does: every page is reachable once or free, each has
 * the type that its position requires, and keys ascend within pages and within their ancestors'
 * bounds. After a problem it skips that subtree and continues. Memory: two bits a page.
 * @param read sees the records in the same pass; all of them only if there is no problem
 * @throws BackendError "FORMAT" when no tree can be found at all, "IO"
 */
export async function checkBoltFile(file: File, read?: BucketReader): Promise<BoltCheck> {
  const { meta, reader } = await openPages(file);
  return new Checker(reader, meta, read).run();
}

class Checker {
  readonly #reader: PageReader;
  readonly #meta: Meta;
  readonly #read: BucketReader | undefined;
  readonly #problems: string[] = [];
  readonly #reachable: PageSet;
  readonly #freed: PageSet;

  constructor(reader: PageReader, meta: Meta, read: BucketReader | undefined) {
    this.#read = read;
    this.#reader = reader;
    this.#meta = meta;
    this.#reachable = new PageSet(meta.pageCount);
    this.#freed = new PageSet(meta.pageCount);
  }

  async run(): Promise<BoltCheck> {
    for (let id = 0; id < FIRST_DATA_PAGE; id++) this.#reachable.add(id);
    const { freelistPage, rootPage } = this.#meta;
    if (freelistPage !== undefined) await this.#attempt(() => this.#freelist(freelistPage));
    await this.#tree(rootPage, { level: 0, depth: 0, name: "" });
    const freePages = this.#countUnreachable();
    const isCut = this.#problems.length > PROBLEMS_MAX;
    return { problems: isCut ? this.#problems.slice(0, PROBLEMS_MAX) : this.#problems, freePages };
  }

  async #freelist(page: number): Promise<void> {
    const ids = await readFreelist(this.#reader, page);
    const overflow = (await this.#reader.page(page)).length / this.#meta.pageSize - 1;
    for (let i = 0; i <= overflow; i++) this.#reachable.add(page + i);
    for (const id of ids) {
      if (id < FIRST_DATA_PAGE || id >= this.#meta.pageCount) {
        this.#report(`page ${id}: freed out of bounds: ${this.#meta.pageCount}`);
      } else if (!this.#freed.add(id)) {
        this.#report(`page ${id}: already freed`);
      }
    }
  }

  /** Checks the tree of a bucket, and the buckets in it. */
  async #tree(id: number, bucket: Bucket): Promise<void> {
    if (this.#problems.length > PROBLEMS_MAX) return;
    const node = { id, low: undefined, high: undefined, level: bucket.level, bucket };
    await this.#attempt(async () => this.#page(node, await this.#reader.page(id)));
  }

  /** Checks the page and all below it. @returns no promise for the usual leaf, which has no bucket */
  #page(node: Node, bytes: Buffer): Promise<void> | undefined {
    const { path } = this.#reader;
    const { id, low, high, level } = node;
    if (!this.#markReachable(id, bytes.length / this.#meta.pageSize)) return undefined;
    const place: PagePlace = { path, id, label: `page ${id}`, low, high };
    const page = parsePage(bytes, place);
    if (level >= TREE_LEVELS_MAX) {
      throw formatError(path, `page ${id}: more than ${TREE_LEVELS_MAX} levels`);
    }
    if (page.isBranch) return this.#branch(node, page, place);
    const nested = this.#leaf({ page, place }, node.bucket);
    return nested.length === 0 ? undefined : this.#buckets(nested, node);
  }

  async #branch({ high, level, bucket }: Node, page: ParsedPage, place: PagePlace): Promise<void> {
    const { ids, keys } = readBranch(page, place);
    const children = new ChildPages(this.#reader, ids);
    for (let i = 0; i < ids.length; i++) {
      if (this.#problems.length > PROBLEMS_MAX) return;
      const node = {
        id: ids[i]!,
        low: keys[i],
        high: keys[i + 1] ?? high,
        level: level + 1,
        bucket,
      };
      try {
        const child = children.next();
        const below = this.#page(node, child instanceof Promise ? await child : child);
        if (below !== undefined) await below;
      } catch (error) {
        this.#reportError(error);
      }
    }
    children.end();
  }

  /** @returns the buckets among its elements */
  #leaf(leaf: LeafVisit, bucket: Pick<Bucket, "depth" | "name">): BucketValue[] {
    const nested: BucketValue[] = [];
    const { bytes } = leaf.page;
    const read = bucket.depth === 1 ? this.#read?.(bucket.name, leaf) : undefined;
    visitLeaf(leaf.page, leaf.place, (keyStart, valueStart, end, isBucket) => {
      read?.(keyStart, valueStart, end, isBucket);
      if (!isBucket) return;
      const name = bytes.latin1Slice(keyStart, valueStart);
      nested.push({ name, value: bytes.subarray(valueStart, end) });
    });
    return nested;
  }

  async #buckets(nested: readonly BucketValue[], parent: Node): Promise<void> {
    for (const { name, value } of nested) {
      const bucket = { name, level: parent.level + 1, depth: parent.bucket.depth + 1 };
      await this.#attempt(async () => {
        const root = bucketRoot(this.#reader.path, name, value);
        if (root.kind === "inline") this.#leaf(root.leaf, bucket);
        else await this.#tree(root.page, bucket);
      });
    }
  }

  /** False when the page was reached before: its subtree is then left alone. */
  #markReachable(id: number, pages: number): boolean {
    let isFirst = true;
    for (let i = 0; i < pages; i++) {
      if (!this.#reachable.add(id + i)) {
        this.#report(`page ${id + i}: multiple references`);
        isFirst = false;
      }
    }
    if (this.#freed.has(id)) this.#report(`page ${id}: reachable freed`);
    return isFirst;
  }

  #countUnreachable(): number {
    const isStored = this.#meta.freelistPage !== undefined;
    let count = 0;
    for (let id = FIRST_DATA_PAGE; id < this.#meta.pageCount; id++) {
      if (this.#reachable.has(id)) continue;
      count++;
      if (isStored && !this.#freed.has(id)) this.#report(`page ${id}: unreachable unfreed`);
    }
    return count;
  }

  async #attempt(part: () => Promise<void>): Promise<void> {
    await part().catch((error: unknown) => this.#reportError(error));
  }

  /** An error in the file's format becomes a problem; other errors are thrown again. */
  #reportError(error: unknown): void {
    if (!(error instanceof BackendError) || error.code !== "FORMAT") throw error;
    this.#report(error.message.slice(this.#reader.path.length + 2));
  }

  #report(problem: string): void {
    if (this.#problems.length <= PROBLEMS_MAX) this.#problems.push(problem);
  }
}

interface Node {
  readonly id: number;
  readonly low: Buffer | undefined;
  readonly high: Buffer | undefined;
  /** Pages above this one, those of the enclosing buckets included. */
  readonly level: number;
  readonly bucket: Bucket;
}

interface Bucket {
  readonly name: string;
  /** 0 for the root bucket, 1 for a top-level bucket. */
  readonly depth: number;
  /** The level of its root page. */
  readonly level: number;
}

interface BucketValue {
  readonly name: string;
  readonly value: Buffer;
}
