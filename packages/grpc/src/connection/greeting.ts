import { INITIAL_WINDOW_BYTES, Setting } from "../http2/frame.js";
import { writeSettings, writeWindowUpdate } from "../http2/frame-writer.js";
import type { Output } from "../http2/output.js";
import { initialWindowBytesOf } from "../limits.js";
import type { ServerContext } from "../server-context.js";

/** Writes the server's preface: its settings and the connection window. */
export function writeGreeting(
  output: Output,
  { limits, concurrentStreamsMax }: Pick<ServerContext, "limits" | "concurrentStreamsMax">,
): void {
  const settings: [number, number][] = [
    [Setting.INITIAL_WINDOW_SIZE, initialWindowBytesOf(limits)],
    [Setting.MAX_FRAME_SIZE, limits.receiveFrameBytesMax],
    [Setting.HEADER_TABLE_SIZE, limits.headerTableBytes],
    [Setting.MAX_HEADER_LIST_SIZE, limits.headerListBytesMax],
    [Setting.MAX_CONCURRENT_STREAMS, Math.min(concurrentStreamsMax, limits.openStreamsMax)],
  ];
  writeSettings(output, settings);
  const growBytes = limits.connectionWindowBytes - INITIAL_WINDOW_BYTES;
  if (growBytes > 0) writeWindowUpdate(output, 0, growBytes);
}
