import { expect, test } from "vitest";
import { NumberList } from "./number-list.ts";

test.each([255, 256, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER])(
  "keeps %d among small numbers",
  (large) => {
    const numbers = Array.from({ length: 40_000 }, (_, i) => (i % 16_383 === 0 ? large : i % 251));
    const list = new NumberList();
    const latest = numbers.map((number) => {
      list.push(number);
      return list.at(list.length - 1);
    });
    expect(latest).toEqual(numbers);
    expect(numbers.map((_, i) => list.at(i))).toEqual(numbers);
  },
);
