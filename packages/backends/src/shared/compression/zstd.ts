import { isMainThread } from "node:worker_threads";
import { loadNativeLibrary } from "@kvorum/base/node";
import { BackendError } from "../../port/port.ts";

/** Source: measured on a cluster's objects; 3 saved 4 % more, and took up to half as long again. */
const ZSTD_LEVEL = 1;

/** `ZSTD_error_memory_allocation`: it says nothing about the frame. Source: zstd_errors.h. */
const OUT_OF_MEMORY = 64;

/**
 * Calls the zstd inside Node through koffi. It prepares the dictionary once for many values and
 * writes into the caller's memory. Both methods throw BackendError "IO" if out of memory.
 *
 * Rejected: `node:zlib` and the bindings on npm. They make a context for each value or need a
 * compiler, and took three to five times as long to decompress one of 9 kB.
 */
export class Zstd {
  readonly #library = loadLibrary();
  readonly #dictionary: Buffer;
  #compressing: Prepared | undefined;
  #decompressing: Prepared | undefined;
  #frame = Buffer.alloc(0);

  /** @throws Error if koffi can't be loaded */
  constructor(dictionary: Buffer) {
    this.#dictionary = dictionary;
  }

  /** One frame that states the value's length; valid until the next call. */
  compress(value: Uint8Array): Uint8Array {
    const library = this.#library;
    // The worst case. Source: ZSTD_COMPRESSBOUND.
    const frameBytesMax = value.length + (value.length >> 8) + 64;
    if (this.#frame.length < frameBytesMax) this.#frame = Buffer.allocUnsafeSlow(2 * frameBytesMax);
    const { context, dictionary } = this.#compressing ?? this.#prepareCompressing();
    const length = library.compress(
      context,
      this.#frame,
      frameBytesMax,
      value,
      value.length,
      dictionary,
    );
    if (library.isError(length)) throw failure(library.errorName(length));
    return this.#frame.subarray(0, Number(length));
  }

  /** @returns false unless the frame is well formed and fills `value` exactly */
  decompress({ frame, value }: Readonly<Record<"frame" | "value", Uint8Array>>): boolean {
    const { decompress, errorCode, errorName } = this.#library;
    const { context, dictionary } = this.#decompressing ?? this.#prepareDecompressing();
    const length = decompress(context, value, value.length, frame, frame.length, dictionary);
    if (Number(length) === value.length) return true;
    if (errorCode(length) === OUT_OF_MEMORY) throw failure(errorName(length));
    return false;
  }

  #prepareCompressing(): Prepared {
    const { createCCtx, createCDict } = this.#library;
    const dictionary = createCDict(this.#dictionary, this.#dictionary.length, ZSTD_LEVEL);
    this.#compressing = { context: createCCtx(), dictionary };
    return this.#adopt(this.#compressing);
  }

  #prepareDecompressing(): Prepared {
    const { createDCtx, createDDict } = this.#library;
    const dictionary = createDDict(this.#dictionary, this.#dictionary.length);
    this.#decompressing = { context: createDCtx(), dictionary };
    return this.#adopt(this.#decompressing);
  }

  #adopt(prepared: Prepared): Prepared {
    if (prepared.context === null || prepared.dictionary === null) {
      this.#free();
      throw failure("not enough memory");
    }
    // A worker is ended without notice and would leak this memory, so it keeps none between tasks.
    if (!isMainThread) queueMicrotask(() => this.#free());
    return prepared;
  }

  /** The library's functions accept null. */
  #free(): void {
    this.#library.freeCCtx(this.#compressing?.context ?? null);
    this.#library.freeCDict(this.#compressing?.dictionary ?? null);
    this.#library.freeDCtx(this.#decompressing?.context ?? null);
    this.#library.freeDDict(this.#decompressing?.dictionary ?? null);
    this.#compressing = undefined;
    this.#decompressing = undefined;
  }
}

/** Pointers into the library's memory. */
interface Prepared {
  readonly context: unknown;
  readonly dictionary: unknown;
}

/** Only functions of the stable interface, which all versions 1.x share. Source: zstd.h. */
function loadLibrary() {
  const library = loadNativeLibrary(null);
  const buffers = "(void *, void *, size_t, const void *, size_t, const void *)";
  return {
    createCCtx: library.func("void *ZSTD_createCCtx()"),
    createDCtx: library.func("void *ZSTD_createDCtx()"),
    createCDict: library.func("void *ZSTD_createCDict(const void *, size_t, int)"),
    createDDict: library.func("void *ZSTD_createDDict(const void *, size_t)"),
    freeCCtx: library.func("size_t ZSTD_freeCCtx(void *)"),
    freeDCtx: library.func("size_t ZSTD_freeDCtx(void *)"),
    freeCDict: library.func("size_t ZSTD_freeCDict(void *)"),
    freeDDict: library.func("size_t ZSTD_freeDDict(void *)"),
    compress: library.func(`size_t ZSTD_compress_usingCDict${buffers}`),
    decompress: library.func(`size_t ZSTD_decompress_usingDDict${buffers}`),
    isError: library.func("unsigned int ZSTD_isError(size_t)"),
    errorCode: library.func("int ZSTD_getErrorCode(size_t)"),
    errorName: library.func("const char *ZSTD_getErrorName(size_t)"),
  };
}

function failure(reason: string): BackendError {
  return new BackendError("IO", `zstd failed: ${reason}; give the member more memory`);
}
