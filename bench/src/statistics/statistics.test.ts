import { createPrng } from "@kvorum/base";
import { expect, it } from "vitest";
import { spread } from "./median.ts";
import { meanRatio, pairedRatio, unpairedRatio, verdictOf } from "./paired-ratio.ts";
import { rank } from "./ranking.ts";

const samples = (...values: number[]) => new Map(values.entries());
const MORE = { isLessBetter: false };

it("gives the t interval of the logarithms, widened by 5 %", () => {
  const { value, interval } = pairedRatio(samples(100, 2000, 40), samples(100, 1000, 10))!;
  // The logarithms are 0, 1 and 2 times ln 2.
  const factor = 2 ** (4.303 / Math.sqrt(3)) * 1.05;
  expect(value).toBeCloseTo(2);
  expect(interval!.low).toBeCloseTo(2 / factor);
  expect(interval!.high).toBeCloseTo(2 * factor);
});

it("pairs by round, and claims nothing after one", () => {
  const ratio = pairedRatio(new Map([[1, 30]]), samples(1, 10));
  expect(ratio).toEqual({ value: 3, interval: undefined });
  expect(verdictOf(ratio, MORE)).toBe("untested");
  expect(pairedRatio(new Map([[2, 30]]), samples(1, 10))).toBeUndefined();
  expect(spread([7])).toBeNaN();
});

it("knows which direction is better, also of a rate of 0", () => {
  expect(verdictOf(meanRatio([2, 2.1, 1.9]), MORE)).toBe("better");
  expect(verdictOf(meanRatio([2, 2.1, 1.9]), { isLessBetter: true })).toBe("worse");
  expect(verdictOf(meanRatio([0.67, 1.3, 0.6]), MORE)).toBe("unclear");
  expect(verdictOf(meanRatio([0, 0.01, 0]), MORE)).toBe("worse");
  expect(verdictOf(meanRatio([0, 1.2, 1]), MORE)).toBe("undecided");
});

it.each([2, 3, 7, 30])("covers the true ratio 19 times in 20 after %d rounds", (rounds) => {
  const prng = createPrng(rounds);
  const noise = () => Math.exp(0.2 * (prng.float() + prng.float() + prng.float() - 1.5));
  const verdicts = Array.from({ length: 2000 }, () =>
    verdictOf(meanRatio(Array.from({ length: rounds }, () => noise() / noise())), MORE),
  );
  expect(
    verdicts.filter((verdict) => ["unclear", "undecided"].includes(verdict)).length,
  ).toBeGreaterThan(1900);
});

it("gives Welch's interval for rounds that can't be paired", () => {
  const { value, interval } = unpairedRatio([2, 4, 8], [1, 1, 1, 1])!;
  // Only the first side varies, so there are 2 degrees of freedom.
  expect(value).toBeCloseTo(4);
  expect(interval!.high).toBeCloseTo(4 * 2 ** (4.303 / Math.sqrt(3)) * 1.05);
  expect(unpairedRatio([2, 8], [1])).toEqual({ value: 4, interval: undefined });
  expect(unpairedRatio([2, 8], [])).toBeUndefined();
});

it("names as winners those that are level with the top, unless all are", () => {
  const [a, b, c] = [samples(100, 110, 90), samples(104, 101, 99), samples(50, 52, 47)];
  expect(rank(new Map(Object.entries({ a, b, c })), MORE).winners).toEqual(["a", "b"]);
  expect(rank(new Map(Object.entries({ a, b })), MORE).winners).toEqual([]);
  expect(rank(new Map(Object.entries({ a, b, c })), { isLessBetter: true }).winners).toEqual(["c"]);
});

it("names no winner that is level with the top only by its noise", () => {
  const [a, noisy, c] = [samples(100, 101, 99), samples(20, 95, 50), samples(50, 52, 47)];
  expect(rank(new Map(Object.entries({ a, noisy, c })), MORE)).toMatchObject({
    level: ["a", "noisy"],
    winners: ["a"],
  });
});
