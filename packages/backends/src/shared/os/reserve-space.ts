import { open } from "node:fs/promises";
import { promisify } from "node:util";
import { linuxFunction } from "@kvorum/base/node";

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

function loadAllocate(): Allocate | undefined {
  try {
    const fallocate = linuxFunction("int fallocate(int, int, int64_t, int64_t)");
    return fallocate && (promisify(fallocate.async) as Allocate);
  } catch {
    // The library is optional; the caller learns that nothing is reserved.
    return undefined;
  }
}
