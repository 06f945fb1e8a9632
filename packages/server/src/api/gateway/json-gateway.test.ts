import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { serve, stopServing, WATCH } from "./testing/served-gateway.ts";

test("a request that is passed on after its client has gone opens no call", async () => {
  const stream = vi.fn();
  const gateway = await serve({ [WATCH]: { stream } });
  onTestFinished(stopServing);
  const host = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void host.close());
  await once(host, "listening");
  const { port } = host.address() as AddressInfo;
  const sent = request({ host: "127.0.0.1", port, path: "/v3/watch", method: "POST" });
  sent.on("error", () => {}).end("{}");
  const [received, response] = await once(host, "request");
  sent.destroy();
  await once(response, "close");
  gateway.handler(received, response);
  expect(stream).not.toHaveBeenCalled();
});
