import type { File, FileSystem } from "@kvorum/base";
import { READ_CHUNK_BYTES } from "../limits.ts";

const ZEROS = Buffer.alloc(READ_CHUNK_BYTES);

/**
 * Copies a segment to a new file at `path`, and syncs it. Chunks that hold only zeros stay holes,
 * since most of a segment was never written.
 * @returns an offset from which on the segment holds only zeros
 */
export async function copySegment(fs: FileSystem, source: File, path: string): Promise<number> {
  const copy = await fs.open(path, "create");
  try {
    const chunk = Buffer.allocUnsafe(READ_CHUNK_BYTES);
    let at = 0;
    let zerosFrom = 0;
    for (;;) {
      const count = await source.read(chunk, at);
      if (count === 0) break;
      const bytes = chunk.subarray(0, count);
      if (!bytes.equals(ZEROS.subarray(0, count))) {
        await copy.write(bytes, at);
        zerosFrom = at + count;
      }
      at += count;
    }
    await copy.truncate(at);
    await copy.sync();
    return zerosFrom;
  } finally {
    await copy.close();
  }
}
