export {
  decodePutResponse,
  decodeRangeResponse,
  encodePutRequest,
  encodeRangeRequest,
} from "./codec/client-kv.ts";
export {
  decodeInternalTimeToLive,
  encodeInternalTimeToLive,
  keysOfChunk,
  LEASE_KEY_TAG,
} from "./codec/lease-keys.ts";
export { lenientReader } from "./codec/lenient-reader.ts";
export { hasMoreItems, REQUEST_LISTS } from "./codec/list-items.ts";
export {
  type DecodableType,
  decodeMessage,
  type EncodableType,
  encodeMessage,
} from "./codec/message.ts";
export { plainPutBytes } from "./codec/plain-put.ts";
export {
  isPlainRangeSerializable,
  PLAIN_RANGE_KEY_START,
  plainRangeKeyEnd,
} from "./codec/plain-range.ts";
export {
  type DecodedProposal,
  decodeProposal,
  encodeProposal,
  ProposalField,
  type ProposalUser,
} from "./codec/proposal.ts";
export {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
} from "./codec/requests.ts";
export { type Gap, HeaderEncoder, writeRangeChunk, writeResponse } from "./codec/responses.ts";
export { WireError, WireReader } from "./codec/wire-reader.ts";
export { WireWriter } from "./codec/wire-writer.ts";
export { decodeDeleteRangeWrite, decodePutWrite, decodeTxnWrite } from "./codec/writes.ts";
export { enumName } from "./enum-name.ts";
export { ApiError, type ApiErrorName, apiError, apiErrorName, apiErrorText } from "./errors.ts";
export * as authpb from "./gen/auth.ts";
export * as kvorumpb from "./gen/diagnostics.ts";
export * as healthpb from "./gen/health.ts";
export * as historypb from "./gen/history.ts";
export * as joinpb from "./gen/join.ts";
export * as mvccpb from "./gen/kv.ts";
export * as leasepb from "./gen/lease.ts";
export * as raftpb from "./gen/raft.ts";
export * as raftinternalpb from "./gen/raft_internal.ts";
export * as etcdserverpb from "./gen/rpc.ts";
export * as v3electionpb from "./gen/v3election.ts";
export * as v3lockpb from "./gen/v3lock.ts";
export { JsonEncoder, messageToJsonPieces } from "./json/json-encoder.ts";
export { JsonError } from "./json/json-error.ts";
export { type JsonMethod, JsonMethods } from "./json/json-methods.ts";
export { jsonToMessage } from "./json/json-to-message.ts";
export { JsonValues } from "./json/json-values.ts";
export { messageToJson } from "./json/message-to-json.ts";
export { limits } from "./limits.ts";
export type {
  RawBatch,
  RawDeleteRangeResponse,
  RawKeyValue,
  RawList,
  RawPutResponse,
  RawRangeResponse,
  RawResponse,
  RawTxnResponse,
  ResponseConsumer,
  WriteConsumer,
} from "./raw.ts";
