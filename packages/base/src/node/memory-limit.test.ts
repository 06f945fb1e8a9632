import { expect, test } from "vitest";
import { memoryLimitBytes } from "./memory-limit.ts";

const NONE = memoryLimitBytes(() => "");

test.each<[string, string, Record<string, string>, number]>([
  ["a container", "0::/", { "memory.max": "4096", "memory.high": "max" }, 4096],
  ["one without a limit", "0::/", { "memory.max": "max", "memory.high": "max" }, NONE],
  ["a slice", "0::/a/b/c", { "a/b/c/memory.max": "max", "a/memory.max": "4096" }, 4096],
  ["a looser slice", "0::/a/b", { "a/b/memory.max": "4096", "a/memory.max": "8192" }, 4096],
  ["a throttled slice", "0::/a/b", { "a/b/memory.max": "8192", "a/memory.high": "4096" }, 4096],
  ["a slice in v1", "4:memory:/a/b\n0::/", { "memory/a/memory.limit_in_bytes": "4096" }, 4096],
  ["none in v1", "4:memory:/", { "memory/memory.limit_in_bytes": "9223372036854771712" }, NONE],
  ["a sibling", "0::/a/b", { "a/c/memory.max": "4096" }, NONE],
])("the memory limit of %s", (_, cgroups, files, bytes) => {
  const read = (path: string) => {
    const text =
      path === "/proc/self/cgroup" ? cgroups : files[path.replace("/sys/fs/cgroup/", "")];
    return text ? `${text}\n` : "";
  };
  expect(memoryLimitBytes(read)).toBe(bytes);
});
