import { SimulatedClock } from "@kvorum/base";
import { mvccLimits } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { RANGE, StoreRead, TXN } from "./store-read.ts";

test("only the first reads in flight are time-sliced, so that slots stay free", () => {
  const readQueue = new WorkQueue("reads", new SimulatedClock());
  const options = { readQueue, opened: {}, identities: { areNeeded: false } };
  const shares: boolean[] = [];
  const read = (_store: unknown, _request: unknown, reader: { sharesTurns: boolean }) => {
    shares.push(reader.sharesTurns);
    return new Promise(() => {});
  };
  for (let i = 0; i < 10; i++) {
    new StoreRead(
      { peer: {} } as never,
      { query: { read, gather: () => false } } as never,
      options as never,
    ).ready();
  }
  expect(shares).toEqual([...Array(8).fill(true), false, false]);
});

test("behind a backlog a range reads one batch ahead, and a transaction its whole allowance", () => {
  const allowanceOf = (query: object, isBacklogged: boolean) => {
    const call = { allowanceBytes: 5e6, peer: { sendBuffer: { isBacklogged } } };
    return new StoreRead(call as never, { query } as never, {} as never).allowanceBytes;
  };
  const allowances = [allowanceOf(RANGE, false), allowanceOf(RANGE, true), allowanceOf(TXN, true)];
  expect(allowances).toEqual([5e6, mvccLimits.batchBytes, 5e6]);
});
