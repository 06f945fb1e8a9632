import { expect, test } from "vitest";
import { Fifo } from "./fifo.js";
import { createPrng } from "./prng.js";

test("behaves as an array does", () => {
  const prng = createPrng(1);
  const fifo = new Fifo<number>();
  const model: number[] = [];
  for (let i = 0; i < 1_000; i++) {
    if (prng.below(9) < 4) expect(fifo.shift()).toBe(model.shift());
    else {
      fifo.push(i);
      model.push(i);
    }
    expect([fifo.first, fifo.length]).toEqual([model[0], model.length]);
  }
  expect(fifo.takeAll()).toEqual(model);
});
