export {
  decodePutResponse,
  decodeRangeResponse,
  encodePutRequest,
  encodeRangeRequest,
} from "./codec/client-kv.js";
export {
  decodeInternalTimeToLive,
  encodeInternalTimeToLive,
  keysOfChunk,
  LEASE_KEY_TAG,
} from "./codec/lease-keys.js";
export { lenientReader } from "./codec/lenient-reader.js";
export { hasMoreItems, REQUEST_LISTS } from "./codec/list-items.js";
export {
  type DecodableType,
  decodeMessage,
  type EncodableType,
  encodeMessage,
} from "./codec/message.js";
export { plainPutBytes } from "./codec/plain-put.js";
export {
  isPlainRangeSerializable,
  PLAIN_RANGE_KEY_START,
  plainRangeKeyEnd,
} from "./codec/plain-range.js";
export {
  type DecodedProposal,
  decodeProposal,
  encodeProposal,
  ProposalField,
  type ProposalUser,
} from "./codec/proposal.js";
export {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
} from "./codec/requests.js";
export { type Gap, HeaderEncoder, writeRangeChunk, writeResponse } from "./codec/responses.js";
export { WireError, WireReader } from "./codec/wire-reader.js";
export { WireWriter } from "./codec/wire-writer.js";
export { decodeDeleteRangeWrite, decodePutWrite, decodeTxnWrite } from "./codec/writes.js";
export { ApiError, type ApiErrorName, apiError, apiErrorName, apiErrorText } from "./errors.js";
export * as authpb from "./gen/auth.js";
export * as kvorumpb from "./gen/diagnostics.js";
export * as healthpb from "./gen/health.js";
export * as historypb from "./gen/history.js";
export * as joinpb from "./gen/join.js";
export * as mvccpb from "./gen/kv.js";
export * as leasepb from "./gen/lease.js";
export * as raftpb from "./gen/raft.js";
export * as raftinternalpb from "./gen/raft_internal.js";
export * as etcdserverpb from "./gen/rpc.js";
export * as v3electionpb from "./gen/v3election.js";
export * as v3lockpb from "./gen/v3lock.js";
export { JsonEncoder, messageToJsonPieces } from "./json/json-encoder.js";
export { JsonError } from "./json/json-error.js";
export { type JsonMethod, JsonMethods } from "./json/json-methods.js";
export { jsonToMessage } from "./json/json-to-message.js";
export { JsonValues } from "./json/json-values.js";
export { messageToJson } from "./json/message-to-json.js";
export { limits } from "./limits.js";
export type {
  RawDeleteRangeResponse,
  RawKeyValue,
  RawPutResponse,
  RawRangeResponse,
  RawResponse,
  RawTxnResponse,
  ResponseConsumer,
  UnreadList,
  WriteConsumer,
} from "./raw.js";
