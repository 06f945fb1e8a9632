import { createRequire } from "node:module";
import { BackendError } from "../../port/port.js";
import { OUT_OF_MEMORY, ZSTD_LEVEL, type Zstd } from "./zstd.js";

/** What Node has from 22.15 on. */
interface Zlib {
  zstdCompressSync(value: Uint8Array, options: object): Buffer;
  zstdDecompressSync(frame: Uint8Array, options: object): Buffer;
  readonly constants: { readonly ZSTD_c_compressionLevel: number };
}

/**
 * zstd through `node:zlib`, the fallback for `DirectZstd`. It prepares the dictionary for each
 * value, which takes several times as long. Undefined if this Node does not support dictionaries.
 */
export function zlibZstd(dictionary: Buffer): Zstd | undefined {
  if (process.versions.zstd === undefined) return undefined;
  // Not imported: every thread of an engine would load it.
  const zlib: Zlib = createRequire(import.meta.url)("node:zlib");
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL };
  const zstd: Zstd = {
    compress: (value) =>
      zlib.zstdCompressSync(value, { dictionary, params, pledgedSrcSize: value.length }),
    decompress({ frame, value }) {
      try {
        const plain = zlib.zstdDecompressSync(frame, { dictionary, maxOutputLength: value.length });
        value.set(plain);
        return plain.length === value.length;
      } catch (cause) {
        const { code = "", errno, message } = cause as NodeJS.ErrnoException;
        if (OF_THE_FRAME.test(code) && errno !== OUT_OF_MEMORY) return false;
        throw new BackendError("IO", `zstd failed: ${message}`, { cause });
      }
    },
  };
  // The first Nodes with zstd ignore the option: their frames name no dictionary.
  return (zstd.compress(dictionary)[4]! & 3) === 0 ? undefined : zstd;
}

const OF_THE_FRAME = /^(ZSTD_error_|Z_BUF_ERROR|ERR_BUFFER_TOO_LARGE|ERR_OUT_OF_RANGE)/;
