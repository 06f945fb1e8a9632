import { expect, test } from "vitest";
import { SPARE_MEMORY_BYTES_MAX, USUAL_COMMIT_BYTES } from "../limits.js";
import { SpareMemory } from "./spare-memory.js";

function commit(spare: SpareMemory, bytes: number): Buffer {
  const memory = spare.take(bytes);
  expect(memory.length).toBeGreaterThanOrEqual(bytes);
  spare.give(memory);
  return memory;
}

test("a usual commit does not take the large buffer, and both are used again", () => {
  const spare = new SpareMemory();
  const buffers = new Set([5e6, 1e6, 9e6, 2e5, 3e6].map((bytes) => commit(spare, bytes)));
  const lengths = [...buffers].map(({ length }) => length);
  expect(lengths).toEqual([SPARE_MEMORY_BYTES_MAX, USUAL_COMMIT_BYTES]);
});

test("neither memory in use nor that of a huge commit is handed out again", () => {
  const spare = new SpareMemory();
  commit(spare, 10);
  const huge = SPARE_MEMORY_BYTES_MAX + 1;
  const buffers = [spare.take(10), spare.take(10), commit(spare, huge), commit(spare, huge)];
  expect(new Set(buffers).size).toBe(4);
});
