import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { startKvorum } from "../support/processes.ts";

const VALUE = "A".repeat(600_000);

test("a body in chunks of one byte does not exhaust the heap", async () => {
  const node = await startKvorum("memory", {
    args: ["--enable-v2"],
    through: ["env", "NODE_OPTIONS=--max-old-space-size=48"],
  });
  onTestFinished(() => node.stop());
  const requests = [
    ["/v3/kv/put", `{"key":"YQ==","value":"${VALUE}"}`],
    ["/v2/keys/a", `value=${VALUE}`],
  ] as const;
  for (const [path, body] of requests) {
    const socket = connect(Number(node.endpoint.split(":")[1]), "127.0.0.1");
    await once(socket, "connect");
    socket.write(
      `POST ${path} HTTP/1.1\r\nHost: ${node.endpoint}\r\nConnection: close\r\n` +
        "Content-Type: application/x-www-form-urlencoded\r\nTransfer-Encoding: chunked\r\n\r\n" +
        `${body.replaceAll(/./g, "1\r\n$&\r\n")}0\r\n\r\n`,
    );
    expect(await text(socket)).toMatch(/^HTTP\/1.1 20[01] /);
  }
});
