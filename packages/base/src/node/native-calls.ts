// The one place that loads koffi, the library for calls of C functions that Node lacks.
import { createRequire } from "node:module";
import type { load } from "koffi";

export type NativeLibrary = ReturnType<typeof load>;
export type NativeFunction = ReturnType<NativeLibrary["func"]>;

/**
 * @param name a shared library; null for the symbols of this process, the C library's included
 * @throws Error if koffi or that library can't be loaded
 */
export function loadNativeLibrary(name: string | null): NativeLibrary {
  const koffi = createRequire(import.meta.url)("koffi") as typeof import("koffi");
  return koffi.load(name);
}

/**
 * A function of the C library, by its C declaration.
 * @returns undefined except on 64-bit Linux: elsewhere it is missing, or takes other arguments
 * @throws Error if koffi can't be loaded
 */
export function linuxFunction(declaration: string): NativeFunction | undefined {
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return undefined;
  return loadNativeLibrary(null).func(declaration);
}

let fallocate: NativeFunction | undefined;

/** Linux's fallocate; undefined on other systems. */
export function loadFallocate(): NativeFunction | undefined {
  fallocate ??= linuxFunction("int fallocate(int, int, int64_t, int64_t)");
  return fallocate;
}
