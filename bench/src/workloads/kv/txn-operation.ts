import type { CallState, Operation } from "../../load/operation.ts";
import { headerRevision } from "../../load/proto-scan.ts";
import { txnFault } from "../../load/txn-response.ts";
import { fieldBytes, putFieldHead } from "../../load/wire-write.ts";
import { type PutOptions, writePut } from "./put-operation.ts";

/**
 * Transactions that compare and then put: "if the key's version is above -1, put it", a comparison
 * that always holds, whatever was put before, so that every response must say `succeeded`.
 *
 *     compare = 1 { result = GREATER, target = VERSION, key = 3, version = -1 }
 *     success = 2 { request_put = 2 { key = 1, value = 2 } }
 */
export function txnPutOperation(options: PutOptions): Operation {
  const { keys, values, prng, keyOf = () => keys.pick(prng) } = options;
  // result = 1 (GREATER); target = 0 is left out; version = 4 with the ten bytes of -1.
  const result = Buffer.from([0x08, 1]);
  const version = Buffer.from([0x20, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]);
  const compareBytes = result.length + fieldBytes(keys.keyBytes) + version.length;
  const putBytesWith = (valueBytes: number) => fieldBytes(keys.keyBytes) + fieldBytes(valueBytes);
  return {
    path: "/etcdserverpb.KV/Txn",
    makesRevision: true,
    requestBytesMax:
      fieldBytes(compareBytes) + fieldBytes(fieldBytes(putBytesWith(values.bytesMax))),
    write(into, from, state) {
      const key = keyOf(state);
      const putBytes = putBytesWith(values.bytesOf(key));
      state.key = key;
      let at = putFieldHead(into, from, 1, compareBytes);
      at = putBytesOf(into, at, result);
      at = putFieldHead(into, at, 3, keys.keyBytes);
      at = keys.write(into, at, key);
      at = putBytesOf(into, at, version);
      at = putFieldHead(into, at, 2, fieldBytes(putBytes));
      at = putFieldHead(into, at, 2, putBytes);
      return writePut(into, at, key, { keys, values });
    },
    check: checkSucceeded,
  };
}

function putBytesOf(into: Buffer, from: number, bytes: Buffer): number {
  for (let i = 0; i < bytes.length; i++) into[from + i] = bytes[i]!;
  return from + bytes.length;
}

function checkSucceeded(
  bytes: Buffer,
  start: number,
  end: number,
  state: CallState,
): string | undefined {
  state.revision = headerRevision(bytes, start, end);
  return txnFault({ bytes, start, end }, 1);
}
