import { BenchError } from "../bench-error.ts";
import type { Call } from "../wire/call.ts";
import { GrpcStatus } from "../wire/call.ts";
import type { ClientConnection } from "../wire/connection.ts";

/** One unary call, whose response is copied. @throws BenchError "CHECK" on any status but OK */
export function callOnce(
  connection: ClientConnection,
  path: string,
  request: Buffer,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let response: Buffer | undefined;
    const call: Call = {
      path,
      keepsOpen: false,
      streamId: 0,
      requestBytesMax: request.length,
      write: (into, at) => at + request.copy(into, at),
      onMessage(bytes, start, end) {
        response = Buffer.from(bytes.subarray(start, end));
      },
      onEnd(status, message) {
        if (status === GrpcStatus.OK && response !== undefined) resolve(response);
        else {
          const remedy = message.endsWith("user name is empty") ? "; log in with --user" : "";
          reject(
            new BenchError("CHECK", `${path} ended with status ${status}: ${message}${remedy}`),
          );
        }
      },
    };
    connection.start(call);
    connection.flushSoon();
  });
}
