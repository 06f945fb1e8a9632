import { asBuffer } from "./bytes.js";
import type { File } from "./file-system.js";

/** One write, in bytes. Source: a choice; etcd sends a snapshot in pieces of 32 KiB. */
export const GATHERED_WRITE_BYTES = 1024 * 1024;

/**
 * Writes pieces of any size from the start of the file, in few writes, since each write takes a
 * turn of the event loop. One write runs while the next is gathered; none is running once this
 * settles.
 * @param pieces each is copied before the next is requested
 * @throws errors of the file and of `pieces`; the file is then partly written
 */
export async function writeGathered(
  file: Pick<File, "write">,
  pieces: AsyncIterable<Uint8Array>,
): Promise<void> {
  let gathering = Buffer.allocUnsafeSlow(GATHERED_WRITE_BYTES);
  let lent = Buffer.allocUnsafeSlow(GATHERED_WRITE_BYTES);
  let length = 0;
  let position = 0;
  let writing = Promise.resolve();
  try {
    for await (const piece of pieces) {
      for (let at = 0; at < piece.length; ) {
        const copied = asBuffer(piece).copy(gathering, length, at);
        at += copied;
        length += copied;
        if (length < gathering.length) continue;
        await writing;
        [gathering, lent] = [lent, gathering];
        writing = file.write(lent, position);
        // It is awaited with the next one; until then a failure must not end the process.
        writing.catch(() => {});
        position += length;
        length = 0;
      }
    }
  } finally {
    await writing;
  }
  await file.write(gathering.subarray(0, length), position);
}
