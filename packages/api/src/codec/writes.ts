import { DeleteRangeRequest, PutRequest, TxnRequest } from "../gen/rpc.js";
import { readDeleteRange, readPut, readRequest, readTxn } from "./requests.js";
import { WireReader } from "./wire-reader.js";

/** A client's request that may go into the log. It refers to the memory of the message. */
export interface Write<Request> {
  readonly request: Request;
  /**
   * What every member reads as `request`: the client's own bytes, or else the request encoded anew. An
   * empty `range_end` that is written out, as some clients do, is "all keys from here" to etcd 3.6.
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
