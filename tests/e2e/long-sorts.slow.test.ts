import { Client, op } from "@kvorum/client";
import { expect, onTestFinished, test } from "vitest";
import { startKvorum } from "../support/processes.ts";

const KEYS = 150_000;
const BATCH = 1_000;
/** Above the limit up to which a sort drops keys early. */
const LIMIT = 5_000;
const keyOf = (i: number) => `k${1_000_000 + i}`;

test("many sorts of all keys don't exhaust a small heap", async () => {
  const node = await startKvorum("lmdb", {
    args: [`--max-txn-ops=${BATCH}`],
    through: ["env", "NODE_OPTIONS=--max-old-space-size=64"],
  });
  onTestFinished(() => node.stop());
  const client = new Client({ endpoints: [node.endpoint] });
  onTestFinished(() => client.close());
  for (let from = 0; from < KEYS; from += BATCH) {
    const success = Array.from({ length: BATCH }, (_, i) => op.put(keyOf(from + i), "v"));
    await client.kv.txn({ success });
  }
  const options = {
    prefix: true,
    sortBy: "mod",
    order: "descend",
    limit: LIMIT,
    timeoutMs: 60_000,
  } as const;
  const lists = Array.from({ length: 8 }, (_, i) =>
    client.kv.get("k", { ...options, keysOnly: i % 2 === 0 }),
  );
  for (const { kvs, count } of await Promise.all(lists)) {
    expect([String(kvs[0]!.key), kvs.length, count]).toEqual([keyOf(KEYS - BATCH), LIMIT, KEYS]);
  }
});
