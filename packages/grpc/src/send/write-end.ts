import { type ResponseHeaders, statusFields } from "../headers/response-headers.js";
import { Flag, FrameType } from "../http2/frame.js";
import { writeFrameHeader } from "../http2/frame-writer.js";
import type { Output } from "../http2/output.js";
import type { Stream } from "../stream/stream.js";
import { Status } from "../types.js";

/** Writes a stream's last frame: the trailers of a call, or the end of a plain response. */
export function writeEnd(output: Output, headers: ResponseHeaders, stream: Stream): void {
  if (stream.plainBody !== undefined) {
    if (stream.headSent) writeFrameHeader(output, 0, FrameType.DATA, Flag.END_STREAM, stream.id);
    else headers.writeTrailers(output, stream.id, [[":status", "500"]]);
  } else if (stream.headSent && stream.statusCode === Status.OK) {
    headers.writeTrailersOk(output, stream.id);
  } else {
    const refusal = stream.headSent ? undefined : stream.head.refusal;
    const fields = statusFields({
      code: stream.statusCode,
      message: stream.statusMessage,
      httpStatus: stream.headSent ? undefined : (refusal?.httpStatus ?? 200),
    });
    headers.writeTrailers(output, stream.id, fields.concat(refusal?.fields ?? []));
  }
}
