import { connect, type Socket } from "node:net";
import { afterEach, expect, it, vi } from "vitest";
import { PeerListener } from "./peer-listener.ts";
import { testPort } from "./testing/test-port.ts";

let listener: PeerListener;
afterEach(() => listener.close());

/** Sends `text`, then nothing; resolves with what was said when the connection ends. */
async function sayAndWait(text: string, onHead = (_: Socket) => {}): Promise<string> {
  listener = new PeerListener({ ...testPort(), readTimeoutMs: 50, bodyStallMs: 50 });
  await listener.listen();
  listener.serve((request, response) => {
    onHead(socket);
    request.on("error", () => {});
    request.on("data", () => {});
    request.on("end", () => response.end("served"));
  });
  const socket = connect(Number(listener.address.split(":")[1]), "127.0.0.1");
  socket.on("error", () => {});
  socket.write(text);
  let said = "";
  socket.on("data", (bytes) => {
    said += String(bytes);
  });
  await new Promise((resolve) => socket.once("close", resolve));
  return said;
}

const HEAD = "POST /raft HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n";

it.each([
  ["nothing", "", /^HTTP\/1.1 408/],
  ["half a head", HEAD, /^HTTP\/1.1 408/],
  ["half a body", `${HEAD}\r\nab`, /^$/],
  ["no second request", `${HEAD}\r\nabcd`, /^HTTP\/1.1 200.*served$/s],
])("a connection that brings %s is closed", async (_, text, expected) => {
  expect(await sayAndWait(text)).toMatch(expected);
});

it("a body that waited in the socket while the process stood still is read", async () => {
  const said = await sayAndWait(`${HEAD}\r\nab`, (socket) => {
    socket.write("cd");
    // After IO, so that timers come next.
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100));
  });
  expect(said).toMatch(/^HTTP\/1.1 200.*served$/s);
});

it.each(["Origin: http://a.example", "Sec-Fetch-Site: none", "User-Agent: Mozilla/5.0 (X11)"])(
  "a browser's request with %s reaches no handler",
  async (header) => {
    const onHead = vi.fn();
    expect(await sayAndWait(`${HEAD}${header}\r\n\r\nabcd`, onHead)).toMatch(/^HTTP\/1.1 403/);
    expect(onHead).not.toHaveBeenCalled();
  },
);

it.each([
  [403, "a.example:2380", "Accept-Encoding: gzip, deflate"],
  [403, "a.example:2380", "Accept-Encoding: identity\r\nRange: bytes=0-"],
  // As an etcd member sends it.
  [200, "a.example:2380", "Accept-Encoding: gzip"],
  [200, "10.0.0.1:2380", "Accept-Encoding: gzip, deflate"],
])("a read with any User-Agent gets %i at %s with %j", async (status, host, headers) => {
  const head = `GET /members HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: any\r\n${headers}\r\n\r\n`;
  expect(await sayAndWait(head)).toMatch(new RegExp(`^HTTP/1.1 ${status}`));
});
