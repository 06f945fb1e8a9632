import { once } from "node:events";
import { connect } from "node:http2";
import { afterEach, expect, test } from "vitest";
import { RESPONSE_BYTES_MAX } from "../limits.ts";
import { type Harness, startHarness } from "../testing/harness.ts";
import { grpcMessage } from "../testing/raw-client.ts";
import type { Method, UnaryCall } from "../types.ts";

let harness: Harness;
afterEach(() => harness.close());

/** @returns the body and the status that a client gets from this handler */
async function ask(handle: (call: UnaryCall) => void) {
  const methods = new Map<string, Method>([["/test.Long/Get", { kind: "unary", handle }]]);
  harness = await startHarness({ methods });
  const session = connect(`http://127.0.0.1:${harness.port}`);
  const fields = { ":method": "POST", ":path": "/test.Long/Get", te: "trailers" };
  const stream = session.request({ ...fields, "content-type": "application/grpc" });
  const [parts, told] = [[] as Buffer[], {} as Record<string, string>];
  stream.on("data", (part: Buffer) => parts.push(part)).end(grpcMessage(Buffer.alloc(0)));
  for (const event of ["response", "trailers"]) stream.on(event, (of) => Object.assign(told, of));
  await once(stream, "close");
  session.destroy();
  return { body: Buffer.concat(parts), status: told["grpc-status"], text: told["grpc-message"] };
}

test("a response in pieces is one message, made at the pace of its client", async () => {
  const pieces = Array.from({ length: 20 }, (_, i) => Buffer.alloc(100_000 + i, i));
  const whole = Buffer.concat(pieces);
  let waits = 0;
  const { body, status } = await ask(async (call) => {
    const response = call.respondInPieces!(whole.length);
    for (const piece of pieces) {
      if (response.writePieces([piece])) continue;
      waits++;
      await new Promise<void>((resolve) => {
        response.onDrain = resolve;
      });
    }
    response.end();
  });
  expect([body.equals(grpcMessage(whole)), status, waits]).toEqual([true, "0", pieces.length]);
});

test("a response that no client would take is refused by its length", async () => {
  const refused: boolean[] = [];
  const { status, text } = await ask((call) => {
    refused.push(
      call.refusesResponse!(RESPONSE_BYTES_MAX),
      call.refusesResponse!(RESPONSE_BYTES_MAX + 1),
    );
  });
  expect([refused, status]).toEqual([[false, true], "8"]);
  expect(text).toContain("trying to send message larger than max (2147483648 vs. 2147483647)");
});
