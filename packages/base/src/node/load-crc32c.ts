import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { createRequire } from "node:module";
// Not by name: an older Node must get as far as the message that it is too old.
import zlib from "node:zlib";

const require = createRequire(import.meta.url);

// Node 26.15 has it, but @types/node 26.6 lacks it.
declare module "node:zlib" {
  function crc32c(data: Uint8Array, value?: number): number;
}

/** The unsigned CRC-32C of `bytes`; with `crc`, of the bytes that it covers followed by these. */
export type Crc32c = (bytes: Uint8Array, crc?: number) => number;

/** Below this length Node's function is faster, since its call takes 90 ns instead of 160. */
const SSE42_BYTES_MIN = 512;

/**
 * Node's CRC-32C, and for long inputs a faster one if this CPU can run it.
 *
 * The optional `crc32-sse42` is the binary of `@node-rs/crc32` 1.10.7 for Linux on x64 with glibc.
 * It checks 20 GB a second where Node checks 4, which saves up to a twelfth of a member's CPU time.
 * It was compiled for SSE4.2, and crashes on other CPUs as it loads. It stays at that version,
 * since 1.10.8 no longer uses those instructions. Source: napi-rs/node-rs#1205.
 */
export function loadCrc32c({
  cpuInfoPath = "/proc/cpuinfo",
  muslPath = "/lib/ld-musl-x86_64.so.1",
} = {}): Crc32c {
  const ofNode = zlib.crc32c;
  try {
    // Some package managers install a glibc binary on musl too.
    if (!hasSse42(cpuInfoPath) || existsSync(muslPath)) return ofNode;
    const { crc32c } = require("crc32-sse42") as { readonly crc32c: Crc32c };
    return (bytes, crc) => (bytes.length < SSE42_BYTES_MIN ? ofNode : crc32c)(bytes, crc);
  } catch {
    // There is no /proc, or no such binary for this system. Node's gives the same results.
    return ofNode;
  }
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
