import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { createServerTls } from "./server-tls.ts";
import { SERVER_TLS, testAuthority } from "./testing/test-tls.ts";

test("a client can't renegotiate with a certificate that nobody checks", async () => {
  const logger = recordingLogger(() => {});
  const tls = createServerTls({ config: SERVER_TLS, logger, endpoint: "client" });
  const server = tls.createServer((socket) => socket.on("error", () => {}).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: "127.0.0.1", port, ca: testAuthority(), maxVersion: "TLSv1.2" });
  onTestFinished(() => void socket.destroy());
  await once(socket.resume(), "secureConnect");
  const outcome = await new Promise((resolve) => {
    socket.on("error", resolve).renegotiate({}, resolve);
  });
  expect(String(outcome)).toMatch(/no renegotiation/);
});
