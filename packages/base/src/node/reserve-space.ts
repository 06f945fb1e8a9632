import { createRequire } from "node:module";
import { promisify } from "node:util";

type Allocate = (descriptor: number, mode: 0, offset: 0, bytes: number) => Promise<number>;

let allocate: Allocate | undefined;

/**
 * See `File.reserve`. The descriptor must stay open until this resolves.
 *
 * Rejected: posix_fallocate, which writes to every block where the file system has no such call.
 */
export async function reserveSpace(descriptor: number, sizeBytes: number): Promise<boolean> {
  allocate ??= loadAllocate();
  return (await allocate?.(descriptor, 0, 0, sizeBytes)) === 0;
}

/** Node has no fallocate, nor has macOS. With 32 bits it takes other arguments. */
function loadAllocate(): Allocate | undefined {
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return undefined;
  try {
    const koffi = createRequire(import.meta.url)("koffi") as typeof import("koffi");
    const fallocate = koffi.load(null).func("int fallocate(int, int, int64_t, int64_t)");
    return promisify(fallocate.async) as Allocate;
  } catch {
    // The library is optional; the caller learns that nothing is reserved.
    return undefined;
  }
}
