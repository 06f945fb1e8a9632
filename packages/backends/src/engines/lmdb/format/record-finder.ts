import { closeSync, openSync } from "node:fs";
import { leavesBytes, type RecordVisitor, TreeScan } from "./tree-scan.ts";
import type { Structure } from "./verify.ts";

/**
 * Looks up records without LMDB, and checks each page on the way. The store uses it for tables that
 * are not verified yet; nothing is written to a table until it is verified. Corruption may still
 * hide a record, so a hit can be trusted, but a miss can't.
 */
export class RecordFinder {
  readonly #path: string;
  readonly #structure: Structure;
  readonly #window: Buffer;

  constructor(path: string, structure: Structure) {
    this.#path = path;
    this.#structure = structure;
    this.#window = Buffer.allocUnsafe(leavesBytes(structure.meta.pageBytes));
  }

  /**
   * Returns the stored value, which is valid until the next call.
   * @throws BackendError "CORRUPT"
   */
  find(table: string, key: Buffer): Buffer | undefined {
    const { meta, tables } = this.#structure;
    const tree = tables.find(({ name }) => name === table)?.tree;
    if (tree === undefined) return undefined;
    let found: Buffer | undefined;
    const visitor: RecordVisitor = {
      window: this.#window,
      isFull: false,
      inline(bytes, _keyStart, valueStart, valueEnd) {
        found = bytes.subarray(valueStart, valueEnd);
      },
      large(_key, value) {
        found = value;
      },
    };
    const range = { start: key, end: Buffer.concat([key, Buffer.of(0)]) };
    const descriptor = openSync(this.#path, "r");
    try {
      const file = { path: this.#path, descriptor, ...meta, mayMiss: true };
      for (const _ of new TreeScan(file, tree, range, visitor).run());
      return found;
    } finally {
      closeSync(descriptor);
    }
  }
}
