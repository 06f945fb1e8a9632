import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../test-support.ts";
import { kvorumctl } from "./kvorumctl-tool.ts";

/** A server that refuses every call, and notes the deadline of the last. */
const server = createServer();
let deadline: unknown;

beforeAll(async () => {
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    deadline = headers["grpc-timeout"] ?? "none";
    const refusal = { ":status": 200, "content-type": "application/grpc", "grpc-status": "7" };
    stream.respond(refusal, { endStream: true });
    stream.resume();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
});
afterAll(() => void server.close());

async function deadlineOf(command: string): Promise<unknown> {
  const { port } = server.address() as AddressInfo;
  deadline = undefined;
  const flags = [`--endpoints=127.0.0.1:${port}`, "--dial-timeout=60s"];
  await run(kvorumctl, [...flags, ...command.split(" ")]);
  return deadline;
}

test.each(["defrag", "endpoint hashkv", "compaction --physical 5", "du"])(
  "%s has a deadline only if --command-timeout gives one",
  async (command) => {
    expect(await deadlineOf(command)).toBe("none");
    expect(await deadlineOf(`${command} --command-timeout=60s`)).toMatch(/^\d+/);
  },
);
