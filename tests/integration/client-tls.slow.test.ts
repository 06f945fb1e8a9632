import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import nodeTls from "node:tls";
import { nodeClock } from "@kvorum/base/node";
import { Client } from "@kvorum/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { readMetrics } from "../../packages/client/src/relay/read-metrics.ts";
import { testAuthority, tlsFile } from "../../packages/server/src/shared/tls/testing/test-tls.ts";

/** The name that the client sends (SNI), and the one it verifies. The certificate has localhost and 127.0.0.1. */

async function visit(host: string, serverName: string | undefined, dialTimeoutMs = 60_000) {
  const [cert, key] = ["server.pem", "server.key"].map((name) => readFileSync(tlsFile(name)));
  const server = createSecureServer({ cert, key, allowHTTP1: true }, (request, response) => {
    if (request.url === "/metrics") return void response.end("metrics");
    const status = { "grpc-status": "12", "grpc-message": "reached" };
    request.stream.respond(status, { endStream: true });
  }).listen(0, host === "localhost" ? "127.0.0.1" : host);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const sent = new Set<unknown>();
  server.on("secureConnection", (socket) => sent.add(socket.servername));
  const endpoint = `https://${host}:${(server.address() as AddressInfo).port}`;
  const tls = { ca: testAuthority(), ...(serverName === undefined ? {} : { serverName }) };
  const client = new Client({ endpoints: [endpoint], tls, dialTimeoutMs });
  onTestFinished(() => client.close());
  const call = await client.kv.get("a").then(String, String);
  const metrics = await readMetrics(endpoint, { tls, timeoutMs: 60_000, clock: nodeClock }).catch(
    String,
  );
  return { call, metrics, sent: [...sent] };
}

test.each([
  ["127.0.0.1", undefined, false],
  ["localhost", "127.0.0.1", false],
  ["127.0.0.1", "localhost", "localhost"],
])("no address is sent as a name: %s, verified as %s", async (host, serverName, sent) => {
  const call = expect.stringContaining("reached");
  expect(await visit(host, serverName)).toEqual({ call, metrics: "metrics", sent: [sent] });
});

test.for([
  ["127.0.0.1", "127.0.0.9"],
  ["127.0.0.9", undefined],
] as const)(
  "an address that the certificate lacks is refused: %s, %s",
  async ([host, name], { skip }) => {
    skip(process.platform !== "linux" && host !== "127.0.0.1", "only Linux has all of 127/8");
    const refusal = expect.stringContaining("127.0.0.9 is not in the cert's list");
    // The client reports the refusal when its dial timeout expires.
    expect(await visit(host, name, 5_000)).toMatchObject({ call: refusal, metrics: refusal });
  },
);

test("a socket that the server refuses for want of a certificate is closed", async () => {
  const [cert, key] = ["server.pem", "server.key"].map((name) => readFileSync(tlsFile(name)));
  const ca = testAuthority();
  const server = createSecureServer({ cert, key, ca, requestCert: true }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const dials = vi.spyOn(nodeTls, "connect");
  onTestFinished(() => dials.mockRestore());
  const endpoints = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const client = new Client({ endpoints, tls: { ca }, dialTimeoutMs: 300 });
  await expect(client.kv.get("a")).rejects.toMatchObject({ code: "UNAVAILABLE" });
  client.close();
  await expect.poll(() => dials.mock.results[0]?.value.destroyed).toBe(true);
});
