import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

/** The unsigned CRC-32C of `bytes`; with `crc`, of the bytes that it covers followed by these. */
export type Crc32c = (bytes: Uint8Array, crc?: number) => number;

interface Library {
  readonly crc32c: Crc32c;
}

/**
 * Loads the fastest build of `@node-rs/crc32` that this CPU can run.
 *
 * The optional `crc32-sse42` is that library's binary of 1.10.7, for Linux on x64 with glibc. It
 * was compiled for SSE4.2, and crashes on other CPUs as it loads. 1.10.8 runs anywhere, but checks
 * 5 GB a second instead of 24: up to a twelfth of a member's CPU time.
 * Source: napi-rs/node-rs#1205.
 * @throws what the portable build throws if it can't be loaded
 */
export function loadCrc32c({
  cpuInfoPath = "/proc/cpuinfo",
  muslPath = "/lib/ld-musl-x86_64.so.1",
} = {}): Crc32c {
  try {
    // Some package managers install a glibc binary on musl too.
    const fits = hasSse42(cpuInfoPath) && !existsSync(muslPath);
    if (fits) return (require("crc32-sse42") as Library).crc32c;
  } catch {
    // No /proc, or no such binary for this system. The portable build gives the same results.
  }
  return (require("@node-rs/crc32") as Library).crc32c;
}

/** Enough for the first CPU. The kernel generates the others' text only if it is read. */
const CPU_INFO_BYTES = 4_096;

function hasSse42(cpuInfoPath: string): boolean {
  const descriptor = openSync(cpuInfoPath, "r");
  try {
    const bytes = Buffer.alloc(CPU_INFO_BYTES);
    const text = bytes.toString("latin1", 0, readSync(descriptor, bytes));
    const flags = /^flags\s*:(.*)/m.exec(text)?.[1]?.split(" ") ?? [];
    // The compiler assumes the older extensions, but a virtual CPU may lack any of them.
    return ["pni", "ssse3", "sse4_1", "sse4_2", "popcnt"].every((flag) => flags.includes(flag));
  } finally {
    closeSync(descriptor);
  }
}
