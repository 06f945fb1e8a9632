import { mvccpb } from "@kvorum/api";
import type { View } from "@kvorum/backends";
import { type ByteSource, recordStream } from "@kvorum/backends/recordstream";
import type { ArrivingStore } from "../../../data-dir/snapshot/send-store.ts";

/** A view's record stream as it arrives. @param bytesMax it breaks off behind so many */
export function recordsOf(view: View, bytesMax?: number): ArrivingStore {
  return { form: "records", source: arriving(recordStream(view).chunks, bytesMax) };
}

/** The same of any chunks. */
export function arriving(
  chunks: AsyncIterator<Buffer, void>,
  bytesMax = Number.POSITIVE_INFINITY,
): ByteSource {
  let waiting = Buffer.alloc(0);
  let taken = 0;
  return {
    async read(count) {
      while (waiting.length < count) {
        const next = await chunks.next();
        if (next.done) throw new Error("unexpected EOF");
        waiting = Buffer.concat([waiting, next.value]);
      }
      taken += count;
      if (taken > bytesMax) throw new Error("the sender went away");
      const bytes = waiting.subarray(0, count);
      waiting = waiting.subarray(count);
      return bytes;
    },
    async end() {
      if (!(await chunks.next()).done) throw new Error("more than expected");
    },
  };
}

/** What bucket "key" holds of key "k", created at revision 2. */
export function keyValueOf(text: string): Uint8Array {
  const revisions = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const texts = { key: Buffer.from("k"), value: Buffer.from(text) };
  return mvccpb.KeyValue.encode({ ...texts, ...revisions }).finish();
}
