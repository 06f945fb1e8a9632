import { assert } from "@kvorum/base";
import type { ByteSource } from "./read-blocks.js";
import type { RecordStream } from "./record-stream.js";

/**
 * A record stream as input for `readBlocks` in the same process. A block never spans two chunks, so
 * no bytes are copied. The caller still owns the stream, and ends it with `chunks.return()`.
 */
export function localSource({ chunks }: RecordStream): ByteSource {
  let unread: Buffer = Buffer.alloc(0);
  return {
    async read(count) {
      if (unread.length === 0) unread = (await chunks.next()).value ?? unread;
      assert(count <= unread.length, "a chunk of a record stream holds whole blocks");
      const bytes = unread.subarray(0, count);
      unread = unread.subarray(count);
      return bytes;
    },
    async end() {
      const isOver = unread.length === 0 && (await chunks.next()).done === true;
      assert(isOver, "a record stream ends with its end mark");
    },
  };
}
