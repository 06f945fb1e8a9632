import type { ByteSource } from "./byte-source.ts";
import type { RecordStream } from "./record-stream.ts";

/** All of a stream, whose memory is given back chunk by chunk, as a sender does it. */
export async function bytesOf({ chunks, memory }: RecordStream): Promise<Buffer> {
  const pieces: Buffer[] = [];
  for await (const chunk of chunks) {
    pieces.push(Buffer.from(chunk));
    memory.give(chunk);
  }
  return Buffer.concat(pieces);
}

/** The bytes as a receiver gets them. */
export function sourceOf(bytes: Buffer): ByteSource {
  let at = 0;
  return {
    async read(count) {
      if (at + count > bytes.length) throw new Error("unexpected EOF");
      at += count;
      return bytes.subarray(at - count, at);
    },
    async end() {
      if (at < bytes.length) throw new Error("more than expected");
    },
  };
}
