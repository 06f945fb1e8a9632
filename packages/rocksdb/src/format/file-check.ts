import { open } from "node:fs/promises";
import { extname } from "node:path";
import type { IHasher } from "hash-wasm";
import xxhash3 from "hash-wasm/dist/xxhash3.umd.min.js";
import { FAMILY_OF_REVISIONS, isWholeBlobFile } from "./blob-file.ts";
import { FileWindow } from "./file-window.ts";
import { isWholeTable } from "./table-file.ts";
import { COMPRESSIONS } from "./table-index.ts";

/**
 * Verifies a store's files by RocksDB's own checksums, for which the library has no call. That
 * takes a fraction of the time of a scan, which decompresses every value.
 */
export class FileCheck {
  readonly #compression: number;
  #hasher: Promise<IHasher> | undefined;

  constructor(compression: keyof typeof COMPRESSIONS) {
    this.#compression = COMPRESSIONS[compression];
  }

  /**
   * False for a corrupt file, and for one that can't be verified here: a table whose index uses LZ4
   * or Snappy, and a blob file with another compression or of another bucket than the revisions.
   * @throws errors of the file, and of zstd
   */
  async isWhole(path: string): Promise<boolean> {
    const kind = extname(path);
    // Other files hold no records, and RocksDB checks them when it opens the store.
    if (kind !== ".sst" && kind !== ".blob") return true;
    await using file = await open(path, "r");
    const window = new FileWindow(file, (await file.stat()).size);
    const header = { family: FAMILY_OF_REVISIONS, compression: this.#compression };
    if (kind === ".blob") return await isWholeBlobFile(window, header);
    this.#hasher ??= xxhash3.createXXHash3();
    return await isWholeTable(window, await this.#hasher);
  }
}
