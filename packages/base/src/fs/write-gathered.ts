import { asBuffer } from "../bytes.ts";
import type { File } from "./file-system.ts";

/** The size of one write. Source: a choice; etcd sends a snapshot in chunks of 32 KiB. */
export const GATHERED_WRITE_BYTES = 1024 * 1024;

/**
 * Writes chunks of any size from the start of the file. They are coalesced, since each write takes
 * an event loop turn. One write is in flight while the next is gathered, and none once this
 * settles.
 * @param chunks each is copied before the next is requested
 * @throws errors of the file and of `chunks`; the file is then partly written
 */
export async function writeGathered(
  file: Pick<File, "write">,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  let gathering = Buffer.allocUnsafeSlow(GATHERED_WRITE_BYTES);
  let lent = Buffer.allocUnsafeSlow(GATHERED_WRITE_BYTES);
  let length = 0;
  let position = 0;
  let writing = Promise.resolve();
  try {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        const copied = asBuffer(chunk).copy(gathering, length, at);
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
