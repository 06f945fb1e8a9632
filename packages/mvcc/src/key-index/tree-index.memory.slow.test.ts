import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const KEYS = 200_000;

/** What an index of `KEYS` keys grows by through `changes`, in bytes a key. */
function growthBy(changes: string): { heap: number; outside: number } {
  const script = `
    import { TreeIndex } from "${new URL("./tree-index.ts", import.meta.url)}";
    const index = (globalThis.index = new TreeIndex());
    let main = 1e6;
    const each = (act) => { for (let i = 0; i < ${KEYS}; i++) act("/registry/pods/" + i); };
    const put = (key) => index.put(key, ++main, 0, 0n);
    const remove = (key) => index.tombstone(key, ++main, 0);
    const compact = () => [...index.compact({ at: ++main, unitsMax: 99, dead: { count: 0, add() {} } })];
    const used = () => (gc(), gc(), process.memoryUsage());
    each(put);
    const before = used();
    ${changes};
    const after = used();
    const of = (kind) => (after[kind] - before[kind]) / ${KEYS};
    console.log(JSON.stringify({ heap: of("heapUsed"), outside: of("arrayBuffers") }));`;
  const args = ["--expose-gc", "--input-type=module", "--eval", script];
  return JSON.parse(execFileSync(process.execPath, args).toString());
}

test.each([
  ["keys that were put again", "each(put), each(put)", 70],
  ["keys that came back", "each(remove), each(put)", 70],
  ["keys whose past revisions were compacted", "each(put), compact()", 35],
  ["keys that were deleted and compacted", "each(put), each(remove), compact()", 0],
  ["the puts of one key", "each(() => put('a'))", 6],
  ["the generations of one key", "each(() => (put('a'), remove('a')))", 15],
])("%s take next to no heap, and little beside it", (_, changes, bytesMax) => {
  const { heap, outside } = growthBy(changes);
  expect(heap).toBeLessThan(5);
  expect(outside).toBeLessThan(bytesMax);
});
