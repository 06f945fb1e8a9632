import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "./client.js";
import { limits } from "./limits.js";
import { deadEndpoint, headerAt, startFakeServer } from "./test-support.js";

test("attempts that reached no server use up no tries", async () => {
  let puts = 0;
  const { endpoint, stop } = await startFakeServer({
    put(_call, done) {
      if (++puts < 3) done({ code: status.UNAVAILABLE, details: "etcdserver: no leader" });
      else done(null, etcdserverpb.PutResponse.create({ header: headerAt(2) }));
    },
  });
  const client = new Client({ endpoints: [await deadEndpoint(), endpoint] });
  const { attemptsMax } = limits;
  Object.assign(limits, { attemptsMax: 3 });
  onTestFinished(() => {
    Object.assign(limits, { attemptsMax });
    client.close();
    stop();
  });
  await client.kv.put("k", "v", { timeoutMs: 30_000 });
  expect(puts).toBe(3);
});
