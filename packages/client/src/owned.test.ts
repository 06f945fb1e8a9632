import { apiError } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "./client.ts";
import { withHedging } from "./retry/hedged.ts";
import { deadEndpoint, headerAt, startFakeServer } from "./test-support.ts";
import { reloadTls } from "./transport/prepare-tls.ts";

/** Each method is tested in tests/e2e/client-arguments.slow.test.ts. */

test.each([
  ["a request", {}],
  ["a hedged request", withHedging({})],
])("%s has the same bytes in each attempt and at each endpoint", async (_, options) => {
  const values: string[] = [];
  const { code, message: details } = apiError("noLeader");
  const server = await startFakeServer({
    put({ request }, respond) {
      if (values.push(`${Buffer.from(request.value)}`) < 3) respond({ code, details });
      else respond(null, { header: headerAt(1), prevKv: undefined });
    },
  });
  onTestFinished(server.stop);
  const endpoints = [await deadEndpoint(), server.endpoint];
  await using client = new Client({ endpoints, requestTimeoutMs: 60_000 });
  const value = Buffer.from("own");
  const put = client.kv.put("k", value, options);
  value.fill("#");
  endpoints.pop();
  await put;
  expect([values, client.endpoints.length]).toEqual([["own", "own", "own"], 2]);
});

test("certificates are copied when they are given", async () => {
  const ca = Buffer.from("no PEM");
  const reloaded = await reloadTls({ reload: () => ({ ca }) });
  const tls = { ca };
  await using client = new Client({ endpoints: [await deadEndpoint()], tls });
  ca.fill("#");
  Object.assign(tls, { ca: undefined });
  expect(`${reloaded.ca}`).toBe("no PEM");
  await expect(client.kv.get("k")).rejects.toThrow("ca holds no certificate");
});
