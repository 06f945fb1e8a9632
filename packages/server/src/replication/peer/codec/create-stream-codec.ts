import type { MemberId } from "@kvorum/base";
import type { EntriesEncoder } from "./entries-encoder.ts";
import { MessageStreamDecoder, MessageStreamEncoder } from "./message-stream-codec.ts";
import { MsgAppDecoder, MsgAppEncoder } from "./msgapp-codec.ts";
import type { StreamDecoder, StreamEncoder, StreamKind } from "./stream-codec.ts";

/** @param entries shared by the streams of one member, which send the same entries */
export function createStreamEncoder(kind: StreamKind, entries: EntriesEncoder): StreamEncoder {
  return kind === "msgapp" ? new MsgAppEncoder(entries) : new MessageStreamEncoder();
}

/** @param ends the stream's two members; an append that continues the previous one omits both */
export function createStreamDecoder(
  kind: StreamKind,
  ends: { readonly local: MemberId; readonly remote: MemberId },
): StreamDecoder {
  return kind === "msgapp" ? new MsgAppDecoder(ends) : new MessageStreamDecoder();
}
