import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { StoreRead } from "./store-read.ts";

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
