import { expect, onTestFinished, test, vi } from "vitest";
import { processFamilies } from "./process-metrics.ts";

test("where the system does not tell the resident memory, only that line is missing", () => {
  const refuse = () => {
    throw new Error("ENOENT: no such file or directory, uv_resident_set_memory");
  };
  const usage = vi.spyOn(process, "memoryUsage").mockImplementation(refuse);
  onTestFinished(() => usage.mockRestore());
  Object.assign(usage, { rss: refuse });
  const lines = new Map(processFamilies(0).map((family) => [family.name, [...family.samples()]]));
  expect(lines.get("process_resident_memory_bytes")).toEqual([]);
  expect(lines.get("nodejs_heap_size_used_bytes")).toHaveLength(1);
});
