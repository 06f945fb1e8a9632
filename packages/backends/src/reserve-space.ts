import { open } from "node:fs/promises";
import { createRequire } from "node:module";
import { promisify } from "node:util";

type Allocate = (descriptor: number, mode: 0, offset: 0, bytes: number) => Promise<number>;

let allocate: Allocate | undefined;

/**
 * `FileSystem.reserveSpace` for the machine's file system.
 *
 * Rejected: posix_fallocate, which writes to every block where the file system has no such call.
 * @throws Node's error if the file can't be opened
 */
export async function reserveSpace(path: string, sizeBytes: number): Promise<boolean> {
  allocate ??= loadAllocate();
  if (allocate === undefined) return false;
  const file = await open(path, "r+");
  return (await allocate(file.fd, 0, 0, sizeBytes).finally(() => file.close())) === 0;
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
