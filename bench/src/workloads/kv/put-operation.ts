import type { Prng } from "@kvorum/base";
import type { KeySpace } from "../../load/key-space.ts";
import type { CallState, Operation } from "../../load/operation.ts";
import { headerRevision } from "../../load/proto-scan.ts";
import type { ValuePool } from "../../load/value-pool.ts";
import { fieldBytes, putFieldHead } from "../../load/wire-write.ts";

export interface PutOptions {
  readonly keys: KeySpace;
  readonly values: ValuePool;
  readonly prng: Prng;
  /** Gives the number of each call's key. Default: the key space picks it. */
  readonly keyOf?: (state: CallState) => number;
}

/** Puts into a key space. */
export function putOperation(options: PutOptions): Operation {
  const { keys, values, prng, keyOf = () => keys.pick(prng) } = options;
  return {
    path: "/etcdserverpb.KV/Put",
    makesRevision: true,
    requestBytesMax: fieldBytes(keys.keyBytes) + fieldBytes(values.bytesMax),
    write(into, at, state) {
      state.key = keyOf(state);
      return writePut(into, at, state.key, { keys, values });
    },
    check: checkPut,
  };
}

/** `key = 1`, `value = 2` of a PutRequest. */
export function writePut(
  into: Buffer,
  from: number,
  key: number,
  { keys, values }: { readonly keys: KeySpace; readonly values: ValuePool },
): number {
  let at = putFieldHead(into, from, 1, keys.keyBytes);
  at = keys.write(into, at, key);
  const valueBytes = values.bytesOf(key);
  return values.write(into, putFieldHead(into, at, 2, valueBytes), valueBytes);
}

/** A PutResponse without `prev_kv` is its header and nothing else. */
export function checkPut(
  bytes: Buffer,
  start: number,
  end: number,
  state: CallState,
): string | undefined {
  state.revision = headerRevision(bytes, start, end);
  if (state.revision < 2) return "a put's response has no header with a revision";
  if (start + 2 + bytes[start + 1]! !== end) return "a put's response has more than a header";
  return undefined;
}
