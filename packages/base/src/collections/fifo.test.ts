import { expect, test } from "vitest";
import { createPrng } from "../prng.ts";
import { Fifo } from "./fifo.ts";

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
    const place = prng.below(model.length + 2) - 1;
    expect(fifo.at(place)).toBe(model[place]);
  }
  expect(fifo.takeAll()).toEqual(model);
});

test("removes from both ends as an array does", () => {
  const [fifo, array] = [new Fifo<number>(), [] as number[]];
  for (const [i, step] of [..."+++++<>>+<><<>>++<>+++<<>><"].entries()) {
    if (step === "+") for (const each of [fifo, array]) each.push(i);
    else if (step === "<") expect(fifo.shift()).toBe(array.shift());
    else expect(fifo.pop()).toBe(array.pop());
    expect([fifo.first, fifo.length]).toEqual([array[0], array.length]);
  }
});
