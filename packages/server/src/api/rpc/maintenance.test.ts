import { apiError } from "@kvorum/api";
import { BackendError } from "@kvorum/backends";
import { Status, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import { expect, test, vi } from "vitest";
import type { ReadOwner } from "../../replication/consensus/read-index.ts";
import { MaintenanceService, type MaintenanceServiceOptions } from "./maintenance.ts";

test.each([
  ["CLOSED", Status.UNAVAILABLE, /leader's snapshot, or stops: try again/, 0],
  ["IO", Status.UNKNOWN, /^of the engine$/, 1],
] as const)("an engine's error %s ends a call with %d", async (code, status, text, warnings) => {
  const warn = vi.fn();
  const options = {
    defragment: () => Promise.reject(new BackendError(code, "of the engine")),
    logger: { warn },
  };
  const service = new MaintenanceService(options as unknown as MaintenanceServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Maintenance/Defragment");
  const fail = vi.fn();
  if (method?.kind === "unary") method.handle({ fail } as unknown as UnaryCall, Buffer.alloc(0));
  await expect.poll(() => fail.mock.calls).toEqual([[status, expect.stringMatching(text)]]);
  expect(warn).toHaveBeenCalledTimes(warnings);
});

const OPENED = "the store was opened";

test.each([
  { what: "catches up first", leader: 2n, timeouts: 0, moves: true, demand: "true", reads: 1 },
  { what: "waits for a slow member", leader: 2n, timeouts: 3, moves: true, demand: "", reads: 4 },
  { what: "serves etcdctl without a leader", leader: 0n, timeouts: 9, demand: "", reads: 0 },
  { what: "serves etcdctl at a cut-off learner", leader: 2n, timeouts: 9, demand: "", reads: 1 },
  {
    what: "refuses others there",
    leader: 2n,
    timeouts: 9,
    demand: "true",
    reads: 1,
    end: "timed out",
  },
])("a snapshot $what", async ({ leader, timeouts, moves, demand, reads, end = OPENED }) => {
  let readCount = 0;
  const options = {
    status: () => ({ leader, raftAppliedIndex: moves ? readCount : 7 }),
    reads: {
      wait: (owner: ReadOwner) =>
        readCount++ < timeouts ? owner.failed(apiError("timeout")) : owner.ready(),
    },
    snapshots: {
      storageVersion: () => "",
      openSnapshot: () => Promise.reject(new Error(OPENED)),
    },
    snapshotSlots: { run: (_: unknown, send: () => Promise<void>) => send() },
    logger: { warn() {} },
  };
  const service = new MaintenanceService(options as unknown as MaintenanceServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Maintenance/Snapshot");
  const fail = vi.fn();
  const metadata = new Map([["hasleader", demand]]);
  const call = { fail, metadata, cancelled: false } as unknown as StreamCall;
  if (method?.kind === "stream") method.open(call);
  call.onMessage?.(Buffer.alloc(0));
  await expect.poll(() => fail.mock.calls[0]?.[1]).toContain(end);
  expect(readCount).toBe(reads);
});
