export { type Upload, UploadBudget, type Uploader } from "./flow-control/uploads/upload-budget.js";
export { GrpcServer } from "./grpc-server.js";
export type { Http2Exchange, Http2Handler } from "./http2-exchange.js";
export type { TransportLimits } from "./limits.js";
export { defaultLimits as transportLimits, RESPONSE_BYTES_MAX } from "./limits.js";
export { StalledReaders, type UnreadResponse } from "./send/stalled-readers.js";
export { sniffProtocol } from "./sniff.js";
export { NO_REQUEST_MESSAGE } from "./stream/message-receiver.js";
export { REQUEST_BUDGET_TEXT } from "./stream/request-budget.js";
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
} from "./types.js";
