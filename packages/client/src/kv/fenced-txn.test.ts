import type { etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "../client.ts";
import { headerAt, startFakeServer } from "../test-support.ts";
import { compare } from "./txn.ts";

/** Real servers are in tests/e2e/client-transact.slow.test.ts. */

test("a member that lags can't take a fence for lost", async () => {
  const isSerializable = ({ success, failure }: etcdserverpb.TxnRequest) =>
    [...success, ...failure].every(
      ({ request }) => request?.$case === "requestRange" && request.value.serializable,
    );
  const server = await startFakeServer({
    txn: ({ request }, respond) =>
      respond(null, { header: headerAt(1), succeeded: !isSerializable(request), responses: [] }),
  });
  onTestFinished(server.stop);
  await using client = new Client({ endpoints: [server.endpoint] });
  const fence = { owner: compare.createRevision("lock", "=", 1) };
  expect(await client.kv.transact(() => "held", { fence })).toBe("held");
});
