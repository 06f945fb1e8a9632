import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const hasGlibc = "glibcVersionRuntime" in (process.report.getReport() as { header: object }).header;

/** In a process of its own: 60 MB of buffers, of which every sixteenth stays and holds the heap's end. */
const SCRIPT = `
  import { trimHeap } from "${new URL("../../../dist/process/executable/trim-heap.js", import.meta.url)}";
  let buffers = Array.from({ length: 1024 }, () => Buffer.alloc(60_000, 1));
  buffers = buffers.filter((_, i) => i % 16 === 15);
  gc();
  gc();
  const before = process.memoryUsage.rss();
  const reason = trimHeap();
  console.log(JSON.stringify({ reason, freed: before - process.memoryUsage.rss(), held: buffers.length }));
`;

test("the holes between buffers go back to the system", ({ skip }) => {
  skip(!hasGlibc, "only glibc has malloc_trim");
  const flags = ["--expose-gc", "--input-type=module", "--eval", SCRIPT];
  const { reason, freed } = JSON.parse(execFileSync(process.execPath, flags, { encoding: "utf8" }));
  expect(reason).toBeUndefined();
  expect(freed).toBeGreaterThan(30e6);
});
