import * as zlib from "node:zlib";
import { zlibCall } from "@kvorum/base/node";
import type { Coding } from "../../port/packed-formats.ts";

export function allowsSealed(coding: Coding): boolean {
  return coding.endsWith("+sealed");
}

export interface Codec {
  /** What stands in the header of a block. */
  readonly id: number;
  /** The result is the caller's. */
  compress(content: Buffer): Buffer;
  /**
   * In Node's thread pool. The result is the caller's, who checks its length.
   * @param bytes expected of the content
   * @throws zlib's errors, also when there are far more
   */
  decompress(payload: Buffer, bytes: number): Promise<Buffer>;
}

/** Source: measured on pods in JSON; a larger window takes memory and finds no more in a block. */
const BROTLI_WINDOW_BITS = 18;
/**
 * Source: measured on a cluster's objects; as small as Brotli's lowest, and lower ones are no
 * quicker.
 */
const ZSTD_LEVEL = -3;
/** Bounds what a block's header can make the reader allocate before the payload has filled it. */
const OUTPUT_CHUNK_BYTES_MAX = 32 * 1024 * 1024;

/** For backups, and for peers that ask for it. At its lowest quality it is as fast as Snappy. */
const BROTLI: Codec = {
  id: 1,
  compress(content) {
    const params = {
      [zlib.constants.BROTLI_PARAM_QUALITY]: zlib.constants.BROTLI_MIN_QUALITY,
      [zlib.constants.BROTLI_PARAM_LGWIN]: BROTLI_WINDOW_BITS,
      [zlib.constants.BROTLI_PARAM_SIZE_HINT]: content.length,
    };
    return zlib.brotliCompressSync(content, { params, ...inOnePiece(content.length) });
  },
  decompress: decompressing("brotliDecompress"),
};

/** It takes three quarters of Brotli's time to compress, and a quarter to decompress. */
const ZSTD: Codec = {
  id: 2,
  compress(content) {
    const params = { [zlib.constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL };
    return zlib.zstdCompressSync(content, { params, ...inOnePiece(content.length) });
  },
  decompress: decompressing("zstdDecompress"),
};

export function codecOf(coding: Coding): Codec | undefined {
  if (coding.startsWith("none")) return undefined;
  return coding.startsWith("zstd") ? ZSTD : BROTLI;
}

/** Undefined for an unknown number. */
export function codecWith(id: number): Codec | undefined {
  return [BROTLI, ZSTD].find((codec) => codec.id === id);
}

function decompressing(name: "brotliDecompress" | "zstdDecompress"): Codec["decompress"] {
  return (payload, bytes) => {
    const whole = inOnePiece(bytes).chunkSize;
    const chunkSize = Math.min(whole, OUTPUT_CHUNK_BYTES_MAX);
    return zlibCall(name, payload, { chunkSize, maxOutputLength: whole });
  };
}

/**
 * Sizes zlib's output to one chunk. Each further chunk costs a call, and an exactly full one causes
 * another. Also, zstd copies its input unless the worst case fits (`ZSTD_COMPRESSBOUND`).
 */
function inOnePiece(bytes: number): { readonly chunkSize: number } {
  return { chunkSize: bytes + (bytes >> 8) + 128 };
}
