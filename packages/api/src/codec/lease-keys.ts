// A lease may have millions of keys, so members pass them on in their wire format. A *key chunk* is
// a part of a LeaseTimeToLiveResponse that has nothing but some of its `keys`.
import { varintSize, writeVarint } from "@kvorum/base";
import { LeaseTimeToLiveResponse } from "../gen/rpc.ts";
import { WireReader } from "./wire-reader.ts";

/** The tag of `LeaseTimeToLiveResponse.keys`. */
export const LEASE_KEY_TAG = 0x2a;
/** The tag of `LeaseInternalResponse.LeaseTimeToLiveResponse`. */
const RESPONSE_TAG = 0x0a;
/** A received chunk ends with the key that brings it to this size. */
const CHUNK_BYTES = 8 * 1024;

type WithoutKeys = Omit<LeaseTimeToLiveResponse, "keys">;

/** The parts of the LeaseInternalResponse with which a leader responds to a follower. */
export function encodeInternalTimeToLive(
  response: WithoutKeys,
  keyChunks: readonly Uint8Array[],
): Uint8Array[] {
  const parts = [LeaseTimeToLiveResponse.encode({ ...response, keys: [] }).finish(), ...keyChunks];
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const head = new Uint8Array(1 + varintSize(length));
  head[0] = RESPONSE_TAG;
  writeVarint(head, 1, length);
  return [head, ...parts];
}

/**
 * Decodes a LeaseInternalResponse, except for its keys. The chunks are views of `bytes`.
 * @throws Error if it is malformed
 */
export function decodeInternalTimeToLive(bytes: Uint8Array): {
  readonly response: WithoutKeys;
  readonly keyChunks: Uint8Array[];
} {
  const outer = new WireReader(bytes);
  let message: Uint8Array = new Uint8Array(0);
  for (let tag = outer.tag(); tag !== 0; tag = outer.tag()) {
    if (tag === RESPONSE_TAG) message = outer.bytes();
    else outer.skipField(tag);
  }
  const reader = new WireReader(message);
  const keyChunks: Uint8Array[] = [];
  const otherFields: Uint8Array[] = [];
  while (reader.position < reader.end) {
    const start = reader.position;
    const tag = reader.tag();
    reader.skipField(tag);
    const isKey = tag === LEASE_KEY_TAG;
    while (isKey && message[reader.position] === tag && reader.position - start < CHUNK_BYTES) {
      reader.skipField(reader.tag());
    }
    (isKey ? keyChunks : otherFields).push(message.subarray(start, reader.position));
  }
  return { response: LeaseTimeToLiveResponse.decode(Buffer.concat(otherFields)), keyChunks };
}

/** The keys of a chunk, as views of it. */
export function keysOfChunk(chunk: Uint8Array): Uint8Array[] {
  return LeaseTimeToLiveResponse.decode(chunk).keys;
}
