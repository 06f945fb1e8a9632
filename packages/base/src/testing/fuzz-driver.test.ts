import { expect, test } from "vitest";
import { type FuzzTarget, fuzz } from "./fuzz.ts";

const targetOf = (run: FuzzTarget["run"]): FuzzTarget => ({ name: "toy", inputs: 200, run });

test("a failure names the seed that replays it as the first input", async () => {
  const target = targetOf((mutator) => {
    if (mutator.oneIn(50)) throw new TypeError("planted");
  });
  const failure = await fuzz(target, {}).catch(String);
  const [, seed] = /toy: KVORUM_SEED=(\d+) \(input \1\): planted/.exec(failure) ?? [];
  expect(Number(seed)).toBeGreaterThan(1);
  await expect(fuzz(target, { KVORUM_SEED: seed })).rejects.toThrow(`${seed} (input 1): planted`);
});

test.each(["alloc", "allocUnsafe", "allocUnsafeSlow"] as const)(
  "a large Buffer.%s is a fault, though nothing is written to it",
  async (method) => {
    const before = Buffer[method];
    const target = targetOf(() => void Buffer[method](2 ** 27));
    await expect(fuzz(target, {})).rejects.toThrow("allocated a Buffer of 134217728 bytes");
    expect(Buffer[method]).toBe(before);
  },
);

test("outcomes that differ only in numbers and quotations count as one", async () => {
  const target = targetOf(({ below }, count) => count(`page ${below(99)} of "${below(9)}"`));
  expect((await fuzz(target, {})).trim()).toBe("200  page _ of _");
});
