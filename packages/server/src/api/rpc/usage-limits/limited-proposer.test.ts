import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import type { UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { ProposalIds } from "../../../replication/consensus/proposals/proposal-ids.ts";
import { Proposer } from "../../../replication/consensus/proposals/proposer.ts";
import type { ReadOwner } from "../../../replication/consensus/read-index.ts";
import { FakeNode } from "../../../replication/consensus/testing/fake-node.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { openContent } from "../../../testing/open-content.ts";
import { KvService, type KvServiceOptions } from "../kv/kv.ts";
import { LimitedProposer } from "./limited-proposer.ts";
import { PrefixLimits } from "./prefix-limits.ts";

const TIMEOUT_MS = 7_000;
/** Some of these are proposed at once, and the others wait in the proposer's queue. */
const WRITES = serverLimits.proposalsInFlightMax + 10;

/** The KV service over a real proposer, whose entries are never applied. */
async function setUp() {
  const [clock, node] = [new SimulatedClock(), new FakeNode()];
  const keys = { max: WRITES, refusals: 0, delays: 0 };
  const rules = { prefixes: new Map([["/a/", { keys }]]) };
  const limits = new PrefixLimits(await openContent(clock), { rules });
  const proposer = new Proposer({
    node,
    clock,
    ids: new ProposalIds({ memberId: 1n, wallMs: 0 }),
    requestBytesMax: 100,
    requestTimeoutMs: TIMEOUT_MS,
    wake() {},
  });
  const limitedProposer = new LimitedProposer({
    limits,
    proposer,
    reads: { wait: (owner: ReadOwner) => owner.ready() },
    refusals: { put: () => undefined, txn: () => undefined },
  });
  const options = { limitedProposer, quota: { allows: () => true }, identities: {} };
  const methods = new Map(new KvService(options as unknown as KvServiceOptions).methods());
  const method = methods.get("/etcdserverpb.KV/Put")!;
  const call = { startMs: 0, cancelled: false, peer: {}, fail() {} };
  const put = (key: string) => {
    const request = etcdserverpb.PutRequest.fromPartial({ key: Buffer.from(key) });
    const message = Buffer.from(etcdserverpb.PutRequest.encode(request).finish());
    if (method.kind === "unary") method.handle(call as unknown as UnaryCall, message);
  };
  const reserved = () => limits.counted()[0]!.inFlight.keys;
  return { clock, node, proposer, call, keys, put, reserved };
}

const ENDS = ["its client has gone", "it times out", "it is lost", "the member stops"] as const;

test.each(ENDS)("a write's reservation ends when %s", async (end) => {
  const { clock, node, proposer, call, keys, put, reserved } = await setUp();
  if (end !== "it is lost") node.leader = 0n;
  expect(() => put(`/a/${"too long".repeat(20)}`)).toThrow("request is too large");
  for (let i = 0; i <= WRITES; i++) put(`/a/${i}`);
  proposer.flush();
  expect([reserved(), keys.refusals]).toEqual([WRITES, 1]);
  if (end === "its client has gone") call.cancelled = true;
  else if (end === "the member stops") proposer.stop();
  else clock.advance(TIMEOUT_MS + 1);
  proposer.flush();
  proposer.expire();
  expect(reserved()).toBe(0);
});
