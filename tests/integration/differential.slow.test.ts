import { isDeepStrictEqual } from "node:util";
import { createPrng } from "@kvorum/base";
import { scaled, testSeed } from "@kvorum/base/testing";
import { expect } from "vitest";
import {
  comparable,
  comparableError,
  type Differences,
  differencesOf,
} from "../support/compare-responses.ts";
import { endsEtcd } from "../support/ends-etcd.ts";
import { diskEngines } from "../support/engines.ts";
import { findEtcd, startEtcd, startKvorum } from "../support/processes.ts";
import { METHODS, type RandomOp, RandomOps } from "../support/random-ops.ts";
import { kv, maintenance, put, Rpc } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { takenInTurn } from "../support/turns.ts";

/**
 * The same random requests to Kvorum nodes on some engines and to a real etcd: every response and
 * every error must be equal, field by field. The hashes of the stores must be equal, too.
 */
const ENGINES = takenInTurn(diskEngines(), 2);
const OPS = scaled(1_000);
const TEST_TIMEOUT_MS = 900_000;
/** Reads that follow each other are sent together. */
const READS_AT_ONCE = 16;

const seed = testSeed();
const etcd = findEtcd();
const needsEtcd = testUnless(
  etcd === undefined ? "no etcd on PATH or in KVORUM_TEST_ETCD" : undefined,
);

/** The outcome of a request: the server's response, or its error in clients' terms. */
async function ask(rpc: Rpc, op: RandomOp, differences: Differences): Promise<unknown> {
  try {
    const response = await rpc.call<unknown, unknown>(METHODS[op.kind] as never, op.request);
    return comparable(op, response, differences);
  } catch (error) {
    return comparableError(op, error, differences);
  }
}

function isRead(op: RandomOp): boolean {
  return op.kind === "range" || op.kind === "leaseTimeToLive";
}

needsEtcd(
  `${ENGINES.join(", ")} respond as etcd does on ${OPS} random requests`,
  async () => {
    const servers = await Promise.all([
      startEtcd(etcd!),
      ...ENGINES.map((engine) => startKvorum(engine, { args: ["--unsafe-no-fsync"] })),
    ]);
    const [theirs, ...ours] = servers.map(({ endpoint }) => new Rpc(endpoint)) as [Rpc, ...Rpc[]];
    try {
      const { version } = await theirs.call(maintenance.status, {});
      const differences = differencesOf(version);
      const ops = new RandomOps(createPrng(seed));
      let asked = 0;
      const compareAll = async (batch: readonly RandomOp[]) => {
        const outcomes = await Promise.all(
          batch.map((op) => Promise.all([theirs, ...ours].map((rpc) => ask(rpc, op, differences)))),
        );
        outcomes.forEach(([their, ...our], i) => {
          expectEqual(our, their, () => `request ${asked + i}: ${describeOp(batch[i]!)}`);
          const revision = (their as { header?: { revision?: number } }).header?.revision;
          if (revision !== undefined) ops.revision = Math.max(ops.revision, revision);
        });
        asked += batch.length;
      };
      let reads: RandomOp[] = [];
      while (asked + reads.length < OPS) {
        const op = ops.next();
        if (endsEtcd(op)) continue;
        if (isRead(op)) reads.push(op);
        if (reads.length > 0 && (!isRead(op) || reads.length === READS_AT_ONCE)) {
          await compareAll(reads);
          reads = [];
        }
        if (!isRead(op)) await compareAll([op]);
      }
      await compareAll(reads);
      expect(asked).toBeGreaterThanOrEqual(OPS);
      if (version.startsWith("3.4.")) console.log("skipped: the hashes, as etcd 3.4 has others");
      else await expectEqualHashes(ours, theirs);
    } finally {
      for (const rpc of [theirs, ...ours]) rpc.close();
      await Promise.all(servers.map((server) => server.stop()));
    }
  },
  TEST_TIMEOUT_MS,
);

/** @param our the outcomes of `ENGINES` */
function expectEqual(our: readonly unknown[], their: unknown, what: () => string): void {
  // What vitest takes for equal, too, and many times quicker.
  if (our.every((outcome) => isDeepStrictEqual(outcome, their))) return;
  const found = Object.fromEntries(ENGINES.map((engine, i) => [engine, our[i]]));
  const expected = Object.fromEntries(ENGINES.map((engine) => [engine, their]));
  expect(found, what()).toEqual(expected);
}

async function expectEqualHashes(ours: readonly Rpc[], theirs: Rpc): Promise<void> {
  // Hash a new revision by its number: after a compaction at 0, etcd responds to a request for
  // revision 0 with the hash of an empty store.
  const [their, ...our] = await Promise.all(
    [theirs, ...ours].map(async (rpc) => {
      const { header } = await rpc.call(kv.put, put({ key: Buffer.from("last") }));
      return rpc.call(maintenance.hashKV, { revision: header!.revision });
    }),
  );
  our.forEach((found, i) => {
    expect(found.hash, ENGINES[i]).toBe(their?.hash);
    expect(found.compactRevision, ENGINES[i]).toBe(their?.compactRevision);
  });
}

function describeOp(op: RandomOp): string {
  return JSON.stringify(op, (_name, value) => {
    if (typeof value === "bigint") return value.toString();
    return value?.type === "Buffer" ? Buffer.from(value.data).toString("latin1") : value;
  });
}
