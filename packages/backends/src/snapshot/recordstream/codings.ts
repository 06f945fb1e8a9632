import * as zlib from "node:zlib";
import { zlibCall } from "@kvorum/base/node";
import type { Coding } from "../../port/packed-formats.ts";

export function allowsSealed(coding: Coding): boolean {
  return coding.endsWith("+sealed");
}

interface Decoder {
  /** What stands in the header of a block. */
  readonly id: number;
  /**
   * In Node's thread pool. The result is the caller's, who checks its length.
   * @param bytes expected of the content
   * @throws zlib's errors, also when there are far more
   */
  decompress(payload: Buffer, bytes: number): Promise<Buffer>;
}

export interface Codec extends Decoder {
  /** The result is the caller's. */
  compress(content: Buffer): Buffer;
}

/**
 * Source: measured on a cluster's objects; as small as Brotli's lowest, and lower ones are no
 * quicker.
 */
const ZSTD_LEVEL = -3;
/** Bounds what a block's header can make the reader allocate before the payload has filled it. */
const OUTPUT_CHUNK_BYTES_MAX = 32 * 1024 * 1024;

/** Backups of releases up to 0.6.0 have such blocks. */
const BROTLI: Decoder = { id: 1, decompress: decompressing("brotliDecompress") };

const ZSTD: Codec = {
  id: 2,
  compress(content) {
    const params = { [zlib.constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL };
    return zlib.zstdCompressSync(content, { params, ...inOnePiece(content.length) });
  },
  decompress: decompressing("zstdDecompress"),
};

export function codecOf(coding: Coding): Codec | undefined {
  return coding.startsWith("none") ? undefined : ZSTD;
}

/** Undefined for an unknown number. */
export function decoderWith(id: number): Decoder | undefined {
  return [BROTLI, ZSTD].find((decoder) => decoder.id === id);
}

function decompressing(name: "brotliDecompress" | "zstdDecompress"): Decoder["decompress"] {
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
