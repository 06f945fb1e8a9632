import { expect, test } from "vitest";
import { KeyMap, keyText } from "./key-map.ts";

test("long keys are told apart, and not kept", () => {
  const [a, b] = ["a", "b"].map((last) => keyText(Buffer.from(last.padStart(20_000)), 0, 20_000));
  expect(a).not.toBe(b);
  expect(a!.length).toBeLessThan(100);
});

test("a key stays in its part when later ones are added", () => {
  const keys = new KeyMap(2);
  for (const [i, key] of [..."abcdeac"].entries()) keys.set(key, i);
  keys.delete("b");
  expect([..."abcde"].map((key) => keys.get(key))).toEqual([5, undefined, 6, 3, 4]);
  expect(keys.size).toBe(4);
});
