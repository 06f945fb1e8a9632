import { BackendError } from "../../port/port.ts";

/** Bytes that arrive. */
export interface ByteSource {
  /** The next `count` bytes, at least 1, which are the caller's. Throws when they don't come. */
  read(count: number): Promise<Buffer>;
  /** Resolves when it has ended in order; throws when it breaks off, or when more comes. */
  end(): Promise<void>;
}

/**
 * Reads a stream from its chunks. A read copies only if it spans several, which a block of a
 * `recordStream` never does. The caller still owns the chunks, and ends them with `return()`.
 * @param name what to call the stream in errors
 */
export function byteSourceOf(chunks: AsyncIterator<Buffer, void>, name: string): ByteSource {
  let unread: Buffer = Buffer.alloc(0);
  return {
    async read(count) {
      while (unread.length < count) {
        const next = await chunks.next();
        if (next.done) throw new BackendError("FORMAT", `${name} ends before its end mark`);
        unread = unread.length === 0 ? next.value : Buffer.concat([unread, next.value]);
      }
      const bytes = unread.subarray(0, count);
      unread = unread.subarray(count);
      return bytes;
    },
    async end() {
      if (unread.length === 0 && (await chunks.next()).done) return;
      throw new BackendError("FORMAT", `${name} continues after its end mark`);
    },
  };
}
