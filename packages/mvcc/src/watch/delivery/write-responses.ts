import type { Recipients } from "../watcher.ts";
import { type Delivery, responseSize } from "./recipients.ts";

const PREFIX_BYTES = 5;

/**
 * Writes the responses to the watchers of a delivery, each after gRPC's message prefix. They have
 * the same length and differ only in their ids. So the first is written out and doubled until there
 * are enough, and then the ids are patched: a few nanoseconds per watcher on top of the copying.
 * ```
 * 00 size(4) head id body | 00 size(4) head id body | ...      all `stride` bytes apart
 * ```
 * @param count how many of the recipients that have no response yet get one
 * @returns the offset after the responses
 */
export function writeResponses(
  target: Uint8Array,
  offset: number,
  delivery: Delivery,
  count: number,
): number {
  const { batch, recipients, sent } = delivery;
  const { idLength, ids } = recipients;
  const size = responseSize(recipients, batch);
  target[offset] = 0;
  target[offset + 1] = size >>> 24;
  target[offset + 2] = size >>> 16;
  target[offset + 3] = size >>> 8;
  target[offset + 4] = size;
  let at = offset + PREFIX_BYTES;
  // A call of `set` costs more than this loop for the twenty bytes of a header.
  for (let i = 0; i < batch.head.length; i++) target[at++] = batch.head[i]!;
  const idAt = at;
  target.set(batch.body, idAt + idLength);
  const stride = PREFIX_BYTES + size;
  const total = count * stride;
  for (let done = stride; done < total;) {
    const length = Math.min(done, total - done);
    target.copyWithin(offset + done, offset, offset + length);
    done += length;
  }
  if (idLength === 0) return offset + total;
  const patch = { recipients, sent, count, stride };
  if (ids === undefined) patchFromWatchers(target, idAt, patch);
  else patchFromTable(target, idAt, patch, ids);
  return offset + total;
}

interface Patch {
  readonly recipients: Recipients;
  readonly sent: number;
  readonly count: number;
  readonly stride: number;
}

function patchFromWatchers(target: Uint8Array, idAt: number, patch: Patch): void {
  const { idLength, watchers } = patch.recipients;
  for (let i = 0; i < patch.count; i++) {
    const { idField } = watchers[patch.sent + i]!;
    const position = idAt + i * patch.stride;
    for (let j = 0; j < idLength; j++) target[position + j] = idField[j]!;
  }
}

/** The CPU prefetches a contiguous table, whereas watchers are scattered over the heap. */
function patchFromTable(
  target: Uint8Array,
  idAt: number,
  { recipients, sent, count, stride }: Patch,
  ids: Uint8Array,
): void {
  const { idLength } = recipients;
  let from = sent * idLength;
  let position = idAt;
  for (let i = 0; i < count; i++) {
    for (let j = 0; j < idLength; j++) target[position + j] = ids[from + j]!;
    from += idLength;
    position += stride;
  }
}
