import type { Waiter } from "@kvorum/base";
import { expect, test } from "vitest";
import { checkBeforeServing } from "./check-before-serving.ts";

test("a signal ends both the request to a peer and the member's own hash", async () => {
  const stop = new AbortController();
  const hashes = { hash: 1, revision: 5, compactRevision: -1 };
  let question: AbortSignal | undefined;
  let caller: Waiter | undefined;
  const peerClient = {
    async hashKv({ signal }: { signal: AbortSignal }) {
      question = signal;
      return { kind: "hash", ...hashes };
    },
  };
  const store = {
    stat: () => ({ currentRevision: 5, compactRevision: -1 }),
    async hashKv(_revision: number, given: Waiter) {
      caller = given;
      return hashes;
    },
  };
  const options = {
    corruptionChecks: { initial: true },
    signal: stop.signal,
    peerClient,
    logger: { info() {} },
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
  };
  await checkBeforeServing(options as never, {
    disk: { dataDir: { hasWal: true }, log: { memberId: 1n, clusterId: 9n } },
    opened: { store } as never,
    cluster: { members: () => [{ id: 2n, peerUrls: ["http://127.0.0.1:1"] }] } as never,
  });
  expect([question?.aborted, caller?.cancelled]).toEqual([false, false]);
  stop.abort();
  expect([question?.aborted, caller?.cancelled]).toEqual([true, true]);
});
