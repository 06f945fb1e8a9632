import { fallocate, open } from "@kvorum/base/node";

/**
 * `FileSystem.reserveSpace` for the machine's file system.
 *
 * Rejected: posix_fallocate, which writes to every block where the file system has no such call.
 * @throws Node's error if the file can't be opened
 */
export async function reserveSpace(path: string, sizeBytes: number): Promise<boolean> {
  const file = await open(path, "r+");
  return fallocate(file, sizeBytes).finally(() => file.close());
}
