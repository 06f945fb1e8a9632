export { type Upload, UploadBudget, type Uploader } from "./flow-control/uploads/upload-budget.ts";
export { GrpcServer } from "./grpc-server.ts";
export type { Http2Exchange, Http2Handler } from "./http2-exchange.ts";
export type { TransportLimits } from "./limits.ts";
export { defaultLimits as transportLimits, RESPONSE_BYTES_MAX } from "./limits.ts";
export { StalledReaders, type UnreadResponse } from "./send/stalled-readers.ts";
export { sniffProtocol } from "./sniff.ts";
export { NO_REQUEST_MESSAGE } from "./stream/message-receiver.ts";
export { REQUEST_BUDGET_TEXT } from "./stream/request-budget.ts";
export {
  type CallObserver,
  type FrameSpace,
  type MessagePart,
  type MessageSource,
  type Metadata,
  type Method,
  type MethodTable,
  type Peer,
  type ResponsePieces,
  type SendBufferState,
  type SplicedMessage,
  Status,
  type StatusCode,
  type StreamCall,
  type UnaryCall,
} from "./types.ts";
