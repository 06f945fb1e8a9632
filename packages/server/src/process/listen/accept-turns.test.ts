import { Socket } from "node:net";
import { type Clock, SimulatedClock } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import { AcceptTurns } from "./accept-turns.ts";

let time: SimulatedClock;
let soon: (() => void)[];
let turns: AcceptTurns;
let busy: Socket;

beforeEach(() => {
  time = new SimulatedClock();
  soon = [];
  const clock: Partial<Clock> = {
    nowMs: () => time.nowMs(),
    soon: (callback) => void soon.push(callback),
  };
  turns = new AcceptTurns(clock as Clock);
  busy = new Socket();
  turns.add(busy);
});

/** One turn of the event loop. */
function turn(tookMs: number, accepts = false): void {
  if (accepts) turns.accepted();
  time.advance(tookMs);
  for (const callback of soon.splice(0)) callback();
}

const { slowTurnMs, newcomerMs, acceptingMs } = serverLimits;

test("after a long turn, busy connections wait until the new ones are accepted", () => {
  turn(slowTurnMs, true);
  expect(busy.isPaused()).toBe(true);
  for (let i = 0; i < 100; i++) turn(0.2, true);
  expect(busy.isPaused()).toBe(true);
  turn(newcomerMs - 1);
  expect(busy.isPaused()).toBe(true);
  turn(1);
  expect(busy.isPaused()).toBe(false);
  expect(soon).toEqual([]);
});

test("no connection waits while turns are short, and nothing is checked without new connections", () => {
  for (let i = 0; i < 100; i++) turn(slowTurnMs - 1, true);
  expect(busy.isPaused()).toBe(false);
  turn(0);
  expect(soon).toEqual([]);
});

test.each([
  { turnMs: slowTurnMs, waitMs: acceptingMs.least },
  { turnMs: 300, waitMs: 300 },
  { turnMs: 10_000, waitMs: acceptingMs.most },
])("an endless stream of new connections gets half of the time: $turnMs", ({ turnMs, waitMs }) => {
  turn(turnMs, true);
  for (let passedMs = 0; passedMs < waitMs; passedMs++) {
    expect(busy.isPaused()).toBe(true);
    turn(1, true);
  }
  expect(busy.isPaused()).toBe(false);
});
