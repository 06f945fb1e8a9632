import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { OpenResponses } from "./open-responses.ts";
import { createSocketHttp } from "./socket-http.ts";

/** More than the system takes for a client that does not read. */
const LONG = "x".repeat(32 * 1024 * 1024);

async function serve() {
  const asked: ServerResponse[] = [];
  const http = createSocketHttp((_request, response) => void asked.push(response));
  const responses = new OpenResponses(http);
  const server = createServer((socket) => http.emit("connection", socket)).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void [server.close(), http.close()]);
  const ask = async (requests = 1) => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n".repeat(requests));
    await expect.poll(() => asked.length).toBe(1);
    return { socket, response: asked.pop()! };
  };
  return { http, responses, asked, ask };
}

test("a connection is not idle while its response is being sent", async () => {
  const { http, responses, ask } = await serve();
  const [done, slow] = [await ask(), await ask()];
  slow.response.end(LONG);
  await once(done.response.end("short"), "close");
  http.closeIdleConnections();
  expect(await text(done.socket)).toMatch(/short$/);
  const drained = responses.drain();
  expect((await text(slow.socket)).length).toBeGreaterThan(LONG.length);
  await drained;
});

test("a drain waits for pipelined requests, but not for a client that has gone", async () => {
  const { responses, asked, ask } = await serve();
  const [staying, leaving] = [await ask(2), await ask(2)];
  const drained = responses.drain();
  leaving.socket.destroy();
  staying.response.end("<1>");
  await expect.poll(() => asked.length).toBe(1);
  asked[0]!.end("<2>");
  expect((await text(staying.socket)).match(/<.>/g)).toEqual(["<1>", "<2>"]);
  await drained;
});
