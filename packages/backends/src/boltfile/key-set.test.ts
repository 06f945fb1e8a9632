import { expect, onTestFinished, test, vi } from "vitest";
import { KeySet } from "./key-set.js";

test("long keys are told apart, and not kept", () => {
  const [a, b] = ["a", "b"].map((last) => Buffer.from(last.padStart(20_000)));
  const keys = new KeySet();
  const add = vi.spyOn(Set.prototype, "add");
  onTestFinished(() => add.mockRestore());
  for (const key of [a!, b!, a!, Buffer.from("a")]) keys.add(key);
  const kept = add.mock.calls.flat().filter((each) => typeof each === "string");
  expect(kept.join("").length).toBeLessThan(1_000);
  expect(keys.size).toBe(3);
  keys.delete(b!);
  expect(keys.size).toBe(2);
});
