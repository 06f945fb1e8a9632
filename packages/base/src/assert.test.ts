import { expect, test } from "vitest";
import { assert, InvariantError, rethrowInvariant, unreachable, violated } from "./assert.ts";

test("a broken invariant is rethrown by a handler that catches everything", () => {
  const broken = [
    () => assert(false, "1 is not 2"),
    () => violated("1 is not 2"),
    () => unreachable("1" as never),
  ];
  for (const work of broken) {
    const handled = () => {
      try {
        work();
      } catch (error) {
        rethrowInvariant(error);
      }
    };
    expect(handled).toThrow(InvariantError);
  }
  expect(() => rethrowInvariant(new Error("no response"))).not.toThrow();
  expect(() => assert(true, "never")).not.toThrow();
});
