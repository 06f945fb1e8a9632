import { expect, test } from "vitest";
import { Tree, type V2Node } from "./tree.ts";

test("keys expire by their last time to live, and each is looked at a few times only", () => {
  const tree = new Tree();
  let looks = 0;
  const put = (i: number, expirationMs: number | undefined) =>
    tree.put({
      path: `/${i}`,
      value: "",
      children: undefined,
      createdIndex: 1,
      modifiedIndex: 1,
      get expirationMs() {
        looks++;
        return expirationMs;
      },
    });
  for (let round = 0; round < 4; round++) for (let i = 0; i < 500; i++) put(i, round + i);
  for (let i = 0; i < 500; i++) put(i, i === 7 ? undefined : 1_000 - i);
  expect(tree.firstExpiredAt(500)).toBeUndefined();
  const expired: string[] = [];
  for (
    let node: V2Node | undefined = tree.firstExpiredAt(999);
    node;
    node = tree.firstExpiredAt(999)
  ) {
    expired.push(...tree.apply({ removed: node, put: [] }));
  }
  const due = Array.from({ length: 499 }, (_, i) => `/${499 - i}`);
  expect(expired).toEqual(due.filter((path) => path !== "/7"));
  expect(looks).toBeLessThan(10_000);
});
