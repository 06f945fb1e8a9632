import type { MessagePart } from "@kvorum/grpc";

export function lengthOfParts(parts: readonly MessagePart[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}

/** Concatenates the parts of a message into a new buffer. */
export function bytesOfParts(parts: readonly MessagePart[]): Buffer {
  const bytes = Buffer.allocUnsafe(lengthOfParts(parts));
  copyParts(parts, bytes, 0);
  return bytes;
}

/** Copies the parts of a message to `into` from `start` on. @returns where they end */
export function copyParts(parts: readonly MessagePart[], into: Uint8Array, start: number): number {
  let at = start;
  for (const part of parts) {
    if (part instanceof Uint8Array) into.set(part, at);
    else part.copyNext(into, at, part.length);
    at += part.length;
  }
  return at;
}

/** Like `bytesOfParts`, but without a copy if there is a single buffer. */
export function wholeOfParts(parts: readonly MessagePart[]): Uint8Array {
  const [first] = parts;
  return parts.length === 1 && first instanceof Uint8Array ? first : bytesOfParts(parts);
}

/** The error text of etcd's gateway for a response that is too long, plus the remedy. */
export function tooLongText(length: number, lengthMax: number): string {
  return `grpc: received message larger than max (${length} vs. ${lengthMax}): the answer is too long for JSON; ask for it in parts`;
}

/** A zero byte, then the message's length in four bytes. */
const PREFIX_BYTES = 5;

/** Yields views of the length-prefixed gRPC messages in `framed[0, length)`. */
export function* messagesOfFrames(framed: Uint8Array, length: number): Iterable<Uint8Array> {
  const view = new DataView(framed.buffer, framed.byteOffset, length);
  for (let at = 0; at < length;) {
    const end = at + PREFIX_BYTES + view.getUint32(at + 1);
    yield framed.subarray(at + PREFIX_BYTES, end);
    at = end;
  }
}
