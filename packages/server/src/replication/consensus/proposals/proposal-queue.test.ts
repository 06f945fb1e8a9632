import { type ApiError, ProposalField } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { ProposalQueue } from "./proposal-queue.ts";

const REQUESTS = 4;
const request = Buffer.alloc(1_000);

function waiting(client: object, failed: (error: ApiError) => void = () => {}) {
  const owner = { client, isOver: false, applied: () => {}, failed };
  return { field: ProposalField.put, request, owner, user: undefined, startMs: 0 };
}

test("a full queue refuses a client that has requests in it, and takes the first of another", () => {
  const queue = new ProposalQueue(REQUESTS * request.length, new SimulatedClock());
  const [busy, calm] = [{}, {}];
  for (let i = 0; i < REQUESTS; i++) queue.add(waiting(busy));
  expect(() => queue.add(waiting(busy))).toThrow("etcdserver: too many requests");
  queue.add(waiting(calm));
  expect(() => queue.add(waiting(calm))).toThrow("etcdserver: too many requests");
  expect([queue.take(false), queue.take(false)].map((next) => next?.owner.client)).toEqual([
    busy,
    calm,
  ]);
  queue.add(waiting(busy));
  expect(queue.size).toBe(REQUESTS);
});

test("a request that was given up frees its slot, and counts as a failure, as in etcd", () => {
  const queue = new ProposalQueue(REQUESTS * request.length, new SimulatedClock());
  const client = {};
  const errors: string[] = [];
  const asked = Array.from({ length: REQUESTS }, () =>
    waiting(client, ({ message }) => errors.push(message)),
  );
  for (const next of asked) queue.add(next);
  for (const { owner } of asked.slice(1)) owner.isOver = true;
  queue.expire(1);
  expect(queue.failedCount).toBe(REQUESTS);
  const canceled = Array(REQUESTS - 1).fill("etcdserver: request canceled");
  expect(errors).toEqual(["context deadline exceeded", ...canceled]);
  expect(queue.size).toBe(0);
  queue.add(waiting(client));
});
