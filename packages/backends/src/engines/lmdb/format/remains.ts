import { closeSync, openSync } from "node:fs";
import type { Remains, Remnant } from "../../../port/fast-paths.js";
import type { Bucket } from "../../../port/port.js";
import { GAP, remnantOf, requireDamage } from "../../../shared/remains/remnant.js";
import { isLongKey, splitLong } from "../key-codec.js";
import { leavesBytes, type RecordVisitor, TreeScan } from "./tree-scan.js";
import { readTables, type Structure } from "./verify.js";

/**
 * Reads a data file for a salvage, without LMDB. Corrupt pages are skipped, and reported as gaps.
 * @throws BackendError "CORRUPT" if a meta page or the list of tables is corrupt
 */
export function remainsOfFile(file: string): Remains {
  const descriptor = openSync(file, "r");
  try {
    const structure = readTables(file, descriptor);
    return {
      read: (bucket) => readBucket({ file, descriptor, structure }, bucket),
      close: () => closeSync(descriptor),
    };
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

interface OpenFile {
  readonly file: string;
  readonly descriptor: number;
  readonly structure: Structure;
}

function* readBucket({ file, descriptor, structure }: OpenFile, bucket: Bucket): Iterable<Remnant> {
  const { pageBytes, transaction } = structure.meta;
  const tree = structure.tables.find(({ name }) => name === bucket)?.tree;
  if (tree === undefined) return yield GAP;
  const found: Remnant[] = [];
  const add = (key: Buffer, stored: Buffer): void => {
    const remnant = remnantOf({ file, bucket, key: Buffer.from(key), stored: Buffer.from(stored) });
    const whole = remnant.kind === "record" && isLongKey(key) && splitLong(remnant.value);
    found.push(whole ? { kind: "record", ...whole } : remnant);
  };
  const visitor: RecordVisitor = {
    window: Buffer.alloc(leavesBytes(pageBytes)),
    isFull: false,
    inline: (bytes, keyStart, valueStart, valueEnd) =>
      add(bytes.subarray(keyStart, valueStart), bytes.subarray(valueStart, valueEnd)),
    large: add,
  };
  const onError = (error: unknown): void => {
    requireDamage(error);
    found.push(GAP);
  };
  const options = { path: file, descriptor, pageBytes, transaction, onError };
  const steps = new TreeScan(options, tree, { start: undefined, end: undefined }, visitor).run();
  for (let isDone = false; !isDone; ) {
    try {
      isDone = steps.next().done === true;
    } catch (error) {
      onError(error);
    }
    yield* found.splice(0);
  }
}
