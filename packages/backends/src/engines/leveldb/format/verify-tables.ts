import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import type { CheckedBlocks } from "./checked-blocks.ts";
import {
  type Block,
  checkBlock,
  endOf,
  type OpenTable,
  readAt,
  readTable,
} from "./table-format.ts";

const READ_BYTES = 1 << 20;

/**
 * The parts of a table: "small" is the metadata that locates records, plus every block that may
 * hold records of a bucket other than "key"; "large" is the rest.
 */
type Part = "small" | "large";

/**
 * Verifies table blocks against their checksums, yielding after each megabyte or less. LevelDB
 * stores these checksums but reads without checking them, so a corrupt key would just seem missing.
 * @param checked blocks to skip; more may be added meanwhile
 * @throws BackendError "CORRUPT" naming the table
 */
export function* verifyTables(
  tables: readonly OpenTable[],
  parts: readonly Part[],
  checked?: CheckedBlocks,
): Generator<void, void> {
  for (const table of tables) {
    const { small, large } = partsOf(table);
    const done = checked?.of(table.file);
    for (const part of parts) yield* checkBlocks(table, part === "small" ? small : large, done);
  }
}

/** Verifies a table's index, and divides its blocks into the two parts. */
function partsOf(table: OpenTable): Readonly<Record<Part, readonly Block[]>> {
  const { meta, data } = readTable(table);
  const small = [...meta];
  const large: Block[] = [];
  let isAfterKeyBucket = false;
  for (const { key, block } of data) {
    // A block's keys are above the previous index key, and at most its own index key.
    const isKeyBucket = key[0] === BUCKET_IDS.key;
    (isAfterKeyBucket && isKeyBucket ? large : small).push(block);
    isAfterKeyBucket = isKeyBucket;
  }
  return { small, large };
}

/** Verifies the blocks whose offsets are not in `done`. Adjacent blocks are read together. */
export function* checkBlocks(
  { file, descriptor }: OpenTable,
  blocks: readonly Block[],
  done: ReadonlySet<number> | undefined,
): Generator<void, void> {
  let first = 0;
  while (first < blocks.length) {
    if (done?.has(blocks[first]!.offset)) {
      first++;
      continue;
    }
    const start = blocks[first]!.offset;
    let last = first;
    while (last + 1 < blocks.length && isNear(blocks[last]!, blocks[last + 1]!, start)) last++;
    const bytes = readAt(descriptor, start, endOf(blocks[last]!) - start);
    for (let i = first; i <= last; i++) {
      const block = blocks[i]!;
      checkBlock(file, bytes.subarray(block.offset - start, endOf(block) - start), block);
    }
    first = last + 1;
    yield;
  }
}

function isNear(block: Block, next: Block, start: number): boolean {
  return next.offset === endOf(block) && endOf(next) - start <= READ_BYTES;
}
