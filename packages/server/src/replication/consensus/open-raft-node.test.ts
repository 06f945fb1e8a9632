import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { createPrng } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import type { ReplicationOptions } from "../replication-options.ts";
import type { OpenedRaftLog } from "./log/open-raft-log.ts";
import { confStateOf, openRaftNode } from "./open-raft-node.ts";

const COUNT = 5;

function readLog(): { readonly log: OpenedRaftLog; readonly data: readonly WeakRef<object>[] } {
  const entries = Array.from({ length: COUNT }, (_, i): Entry => {
    return { type: EntryType.Normal, term: 1, index: i + 1, data: Buffer.allocUnsafeSlow(100) };
  });
  const log: Partial<OpenedRaftLog> = {
    memberId: 1n,
    hardState: { term: 1, vote: 1n, commit: COUNT },
    compacted: { index: 0, term: 0 },
    entries,
  };
  return { log: log as OpenedRaftLog, data: entries.map(({ data }) => new WeakRef(data)) };
}

test("nothing holds the entries of the log that the core has left to the disk", async () => {
  const { log, data } = readLog();
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} };
  const member: Partial<ReplicationOptions> = {
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
    preVote: true,
    prng: createPrng(1),
    logger,
  };
  const node = openRaftNode({
    member: member as ReplicationOptions,
    log,
    consistentIndex: COUNT,
    confState: confStateOf([{ id: 1n, isLearner: false }]),
    snapshot: () => undefined,
    backlog: () => undefined,
    unloaded: () => undefined,
  });
  node.unload(0);
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  await new Promise((resolve) => setImmediate(resolve));
  collect();
  expect(data.map((each) => each.deref())).toEqual(Array(COUNT).fill(undefined));
  // Both are in use as long as the member runs.
  expect([node.lastIndex, log.memberId]).toEqual([COUNT, 1n]);
});
