import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "../client.ts";
import { headerAt, startFakeServer } from "../test-support.ts";

test("a login demands a leader, and is tried again also for a write", async () => {
  const demands: unknown[] = [];
  let puts = 0;
  const { endpoint, stop } = await startFakeServer({
    authenticate({ metadata }, done) {
      const isFirst = demands.push(metadata.get("hasleader")) === 1;
      if (isFirst) done({ code: status.UNAVAILABLE, details: "etcdserver: request timed out" });
      else done(null, { header: headerAt(1), token: "t" });
    },
    put: (_call, done) => done(null, etcdserverpb.PutResponse.create({ header: headerAt(++puts) })),
  });
  const client = new Client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
  onTestFinished(() => {
    client.close();
    stop();
  });
  await client.kv.put("k", "v");
  expect({ demands, puts }).toEqual({ demands: [["true"], ["true"]], puts: 1 });
});
