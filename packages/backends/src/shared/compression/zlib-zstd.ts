import { BackendError } from "../../port/port.ts";
import { OUT_OF_MEMORY, ZSTD_LEVEL, type Zstd } from "./zstd.ts";

/**
 * zstd through `node:zlib`, the fallback for `DirectZstd`. It prepares the dictionary for each
 * value, which takes several times as long.
 */
export function zlibZstd(dictionary: Buffer): Zstd {
  // Not imported: every thread of an engine would load it.
  const zlib = process.getBuiltinModule("node:zlib");
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL };
  return {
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
}

const OF_THE_FRAME = /^(ZSTD_error_|Z_BUF_ERROR|ERR_BUFFER_TOO_LARGE|ERR_OUT_OF_RANGE)/;
