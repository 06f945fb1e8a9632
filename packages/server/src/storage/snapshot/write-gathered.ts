import type { File } from "@kvorum/base";
import { ARRIVING_WRITE_BYTES } from "./limits.js";

/**
 * Writes pieces of any size from the file's beginning on, by few writes: each takes a turn of the event
 * loop. One is under way while the next is gathered, and none any more when this settles.
 */
export async function writeGathered(
  file: Pick<File, "write">,
  pieces: AsyncIterable<Buffer>,
): Promise<void> {
  let gathering = Buffer.allocUnsafeSlow(ARRIVING_WRITE_BYTES);
  let lent = Buffer.allocUnsafeSlow(ARRIVING_WRITE_BYTES);
  let length = 0;
  let position = 0;
  let writing = Promise.resolve();
  try {
    for await (const piece of pieces) {
      for (let at = 0; at < piece.length; ) {
        const copied = piece.copy(gathering, length, at);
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
