import { createRequire } from "node:module";
import type { load } from "koffi";

export type LinuxFunction = ReturnType<ReturnType<typeof load>["func"]>;

/**
 * A function of the C library that Node lacks, by its C declaration.
 * @returns undefined except on 64-bit Linux: elsewhere it is missing, or takes other arguments
 * @throws Error if the optional library koffi can't be loaded
 */
export function linuxFunction(declaration: string): LinuxFunction | undefined {
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return undefined;
  const koffi = createRequire(import.meta.url)("koffi") as typeof import("koffi");
  return koffi.load(null).func(declaration);
}
