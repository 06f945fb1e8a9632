import { expect, test } from "vitest";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { TimeBudget } from "./time-budget.ts";

/** `play` runs long works of 40 pieces each, while others take `othersMs` in every turn. */
function loop() {
  const clock = new SimulatedClock();
  const share = new TimeBudget(clock);
  const play = ({ othersMs = 0, works = 1, areOthersPieces = false }) => {
    let turns = 0;
    let running = works;
    const others = () => {
      const startMs = clock.nowMs();
      turns++;
      clock.stall(othersMs);
      if (areOthersPieces) share.notePiece(startMs);
      if (running > 0) clock.soon(others);
    };
    const piece = (left: number) => {
      const startMs = clock.nowMs();
      clock.stall(share.ms + 0.01);
      share.notePiece(startMs);
      if (left > 1) share.soon(() => piece(left - 1));
      else running--;
    };
    clock.soon(others);
    for (let i = 0; i < works; i++) piece(40);
    clock.advance(0);
    return { ms: Number(share.ms.toFixed(1)), turnsPerPiece: Math.round(turns / 40) };
  };
  return play;
}

test("on an idle event loop slices are short, with free turns between them", () => {
  expect(loop()({ othersMs: 0.05 })).toEqual({ ms: 0.4, turnsPerPiece: 3 });
});

test.each([1, 4])("on a busy event loop %i jobs together get half of each turn", (works) => {
  expect(loop()({ othersMs: 8, works })).toEqual({ ms: 8 / works, turnsPerPiece: 1 });
});

test("slices shrink again when the load is gone", () => {
  const play = loop();
  play({ othersMs: 8 });
  expect(play({}).ms).toBe(0.4);
});

test("very short slices count as other work", () => {
  expect(loop()({ othersMs: 0.3, areOthersPieces: true }).ms).toBeGreaterThan(0.6);
});

test("a job that stays within its budget does not starve beside long slices", () => {
  expect(loop()({ othersMs: 8, areOthersPieces: true }).ms).toBeGreaterThan(2);
});

test("one stall does not make the next slices long", () => {
  const clock = new SimulatedClock();
  const share = new TimeBudget(clock);
  clock.stall(1);
  share.notePiece(0);
  clock.stall(200);
  clock.advance(0);
  expect(share.ms).toBeLessThan(2);
});

test.each([
  ["beside short requests", undefined],
  ["alone", () => 0],
])("slices that stall take turns, %s", (_, shortRequests) => {
  const clock = new SimulatedClock();
  const budget = new TimeBudget(clock, shortRequests);
  const order: number[] = [];
  let [lastTurnMs, turnMsMax] = [0, 0];
  const turn = () => {
    turnMsMax = Math.max(turnMsMax, clock.nowMs() - lastTurnMs);
    lastTurnMs = clock.nowMs();
    if (order.length < 160) clock.soon(turn);
  };
  const slice = (work: number, left: number) => {
    const startMs = clock.nowMs();
    order.push(work);
    clock.stall(50);
    budget.notePiece(startMs);
    if (left > 1) budget.soon(() => slice(work, left - 1));
  };
  clock.soon(turn);
  for (let work = 0; work < 16; work++) budget.soon(() => slice(work, 10));
  clock.advance(0);
  expect(order).toHaveLength(160);
  expect(turnMsMax).toBeLessThanOrEqual(100);
  expect(new Set(order.slice(0, 32)).size).toBe(16);
});
