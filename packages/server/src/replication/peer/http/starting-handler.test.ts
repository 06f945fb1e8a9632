import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { StartingHandler } from "./starting-handler.ts";

test("a hash is refused until the member has started, and other requests wait for it", async () => {
  const starting = new StartingHandler();
  const server = createServer(starting.handle).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const ask = async (path: string, options: RequestInit = {}) =>
    (await fetch(`http://127.0.0.1:${port}${path}`, options)).text();

  const early = ask("/raft", { method: "POST", body: "early" });
  await once(server, "request");
  const leaving = new AbortController();
  const left = ask("/members", { signal: leaving.signal }).catch(() => "gone");
  const [, response] = await once(server, "request");
  leaving.abort();
  await once(response, "close");
  expect(await ask("/members/hashkv")).toBe("member is starting\n");

  const handled: unknown[] = [];
  starting.handOver((request, outgoing) => {
    handled.push(request.url);
    request.pipe(outgoing);
  });
  expect([await early, await left, await ask("/members/hashkv")]).toEqual(["early", "gone", ""]);
  expect(handled).toEqual(["/raft", "/members/hashkv"]);
});
