import type { ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { serverLimits } from "../limits.ts";
import { createSocketHttp } from "./socket-http.ts";

const ends: (() => void)[] = [];
afterEach(() => {
  for (const end of ends.splice(0)) end();
});

interface Conversation {
  readonly socket: Socket;
  /** The requests that were handed to the server's handler, and have no response yet. */
  readonly asked: { readonly url: string | undefined; readonly response: ServerResponse }[];
  /** All that the client was told when the connection is closed. */
  readonly told: Promise<string>;
}

async function converse(text: string): Promise<Conversation> {
  const asked: Conversation["asked"] = [];
  const http = createSocketHttp(({ url }, response) => asked.push({ url, response }));
  const server = createServer((socket) => http.emit("connection", socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  ends.push(
    () => socket.destroy(),
    () => server.close(),
    () => http.close(),
  );
  socket.on("error", () => {});
  socket.write(text);
  let said = "";
  socket.on("data", (bytes) => {
    said += String(bytes);
  });
  const told = new Promise<string>((resolve) => socket.once("close", () => resolve(said)));
  return { socket, asked, told };
}

const get = (path: string, more = "") => `GET ${path} HTTP/1.1\r\nHost: a\r\n${more}\r\n`;

describe("requests that come together on one connection", () => {
  it("are handled one after the other", async () => {
    const text = get("/1") + get("/2") + get("/3", "Connection: close\r\n");
    const { asked, told } = await converse(text);
    for (const url of ["/1", "/2", "/3"]) {
      await expect.poll(() => asked.length).toBe(1);
      const next = asked.pop()!;
      expect(next.url).toBe(url);
      next.response.end(`<${url}>`);
    }
    expect((await told).match(/<[^>]*>/g)).toEqual(["</1>", "</2>", "</3>"]);
  });

  it("end the connection when they are too many", async () => {
    const { pipelinedRequestsMax } = serverLimits;
    const { asked, told } = await converse(get("/").repeat(pipelinedRequestsMax + 2));
    expect(await told).toBe("");
    expect(asked).toHaveLength(1);
  });
});
