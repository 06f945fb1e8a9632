import { DeleteRangeRequest, PutRequest, TxnRequest } from "../gen/rpc.ts";
import { readDeleteRange, readPut, readRequest, readTxn } from "./requests.ts";
import { WireReader } from "./wire-reader.ts";

/** A client's request that may go into the log. It refers to the memory of the message. */
export interface Write<Request> {
  readonly request: Request;
  /**
   * Bytes that every member decodes as `request`: the client's own, or else the request re-encoded.
   * Some clients write out an empty `range_end`, which etcd 3.6 reads as "all keys from here".
   */
  entryBytes(): Uint8Array;
}

/** @throws WireError */
export function decodePutWrite(message: Uint8Array): Write<PutRequest> {
  return decodeWrite(message, readPut, PutRequest);
}

/** @throws WireError */
export function decodeDeleteRangeWrite(message: Uint8Array): Write<DeleteRangeRequest> {
  return decodeWrite(message, readDeleteRange, DeleteRangeRequest);
}

/** @throws WireError also when it nests too deep */
export function decodeTxnWrite(message: Uint8Array): Write<TxnRequest> {
  return decodeWrite(message, readTxn, TxnRequest);
}

function decodeWrite<Request>(
  message: Uint8Array,
  read: (reader: WireReader, end: number) => Request,
  type: { encode(request: Request): { finish(): Uint8Array } },
): Write<Request> {
  const reader = new WireReader(message);
  const request = readRequest(reader, read);
  const entryBytes = () => (reader.isCanonical ? message : type.encode(request).finish());
  return { request, entryBytes };
}
