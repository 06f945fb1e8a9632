import type { RawResponse } from "@kvorum/api";
import type { UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { answerWithRoom } from "./read-turns.js";

test("a reply that waits for room keeps its revision until it is sent", async () => {
  const steps: string[] = [];
  const frees: (() => void)[] = [];
  const room = { isShort: true, whenFree: (free: () => void) => void frees.push(free) };
  const keep = () => {
    steps.push("keep");
    return () => steps.push("release");
  };
  const response = { kind: "txn", responses: [{ kind: "range", unread: { keep } }] };
  const call = { cancelled: false, peer: { room } } as unknown as UnaryCall;
  answerWithRoom(call, response as unknown as RawResponse, () => steps.push("answer"));
  expect(steps).toEqual(["keep"]);
  room.isShort = false;
  frees[0]!();
  await expect.poll(() => steps).toEqual(["keep", "answer", "release"]);
});
