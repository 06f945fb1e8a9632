import { once } from "node:events";
import { connect, constants } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { GrpcServer } from "@kvorum/grpc";
import { expect, onTestFinished, test } from "vitest";
import type { HttpResponse } from "./handler.ts";
import { createHttp2Handler } from "./http2-handler.ts";

test("a response that is broken off is reset, since no length would show the client", async () => {
  let begun: HttpResponse | undefined;
  const handler = createHttp2Handler((_, response) => {
    response.writeHead(200, {});
    response.write("half");
    begun = response;
  }, nodeClock);
  const grpc = new GrpcServer({ methods: new Map(), clock: nodeClock, maxReceiveMessageBytes: 0 });
  const server = createServer((socket) => grpc.handle(socket, undefined, handler));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => {
    session.destroy();
    grpc.close();
    server.close();
  });
  const stream = session.request({ ":path": "/" }).on("error", () => {});
  await once(stream, "data");
  begun!.destroy();
  await new Promise((resolve) => stream.once("close", resolve));
  expect([stream.rstCode, begun!.destroyed]).toEqual([constants.NGHTTP2_CANCEL, true]);
});
