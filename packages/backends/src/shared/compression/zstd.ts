/**
 * zstd with one dictionary. Both calls are synchronous, and throw BackendError "IO" if out of
 * memory.
 */
export interface Zstd {
  /** One frame that states the value's length; valid until the next call. */
  compress(value: Uint8Array): Uint8Array;
  /** @returns false unless the frame is well formed and fills `value` exactly */
  decompress(parts: { readonly frame: Uint8Array; readonly value: Uint8Array }): boolean;
}

/** Source: measured on a cluster's objects; 3 saved 4 % more, and took up to half as long again. */
export const ZSTD_LEVEL = 1;

/** `ZSTD_error_memory_allocation`: it says nothing about the frame. Source: zstd_errors.h. */
export const OUT_OF_MEMORY = 64;
