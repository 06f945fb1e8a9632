/** What both ends of HTTP/2 need: the server of this package, and the client of the bench. */
export {
  CLIENT_PREFACE,
  Flag,
  FRAME_BYTES_MIN,
  FRAME_HEADER_BYTES,
  FrameType,
  INITIAL_WINDOW_BYTES,
  Setting,
} from "./frame.js";
export { FrameParser } from "./frame-parser.js";
export {
  writeFrameHeader,
  writePing,
  writeResetStream,
  writeSettings,
  writeSettingsAck,
  writeWindowUpdate,
} from "./frame-writer.js";
export { type FieldList, HpackDecoder } from "./hpack/decoder.js";
export { encodeFields, encodeIndexingField, encodeInteger } from "./hpack/encoder.js";
export { STATIC_TABLE_END } from "./hpack/static-table.js";
export { ErrorCode, Http2Error } from "./http2-error.js";
export { ChunkPool, Output } from "./output.js";
