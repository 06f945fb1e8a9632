/** What both ends of HTTP/2 need: the server of this package, and the client of the bench. */
export {
  CLIENT_PREFACE,
  Flag,
  FRAME_BYTES_MIN,
  FRAME_HEADER_BYTES,
  FrameType,
  INITIAL_WINDOW_BYTES,
  Setting,
} from "./frame.ts";
export {
  writeFrameHeader,
  writePing,
  writeResetStream,
  writeSettings,
  writeSettingsAck,
  writeWindowUpdate,
} from "./frame-writer.ts";
export { type FieldList, HpackDecoder } from "./hpack/decoder.ts";
export { encodeFields, encodeIndexingField, encodeInteger } from "./hpack/encoder.ts";
export { STATIC_TABLE_END } from "./hpack/static-table.ts";
export { ErrorCode, Http2Error } from "./http2-error.ts";
export { ChunkPool, Output } from "./output.ts";
