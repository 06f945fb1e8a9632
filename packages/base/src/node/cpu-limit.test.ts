import { expect, test } from "vitest";
import { readCpuLimit } from "./cpu-limit.js";

const NONE = Number.POSITIVE_INFINITY;

const version1 = (group: string, quota: number) => ({
  [`cpu${group}/cpu.cfs_quota_us`]: `${quota}`,
  [`cpu${group}/cpu.cfs_period_us`]: "100000",
});

test.each<[string, string, Record<string, string>, number]>([
  ["a system without control groups", "", {}, NONE],
  ["a container", "0::/", { "cpu.max": "50000 100000" }, 0.5],
  ["one without a limit", "0::/", { "cpu.max": "max 100000" }, NONE],
  [
    "a unit of systemd",
    "0::/a.slice/b.service",
    { "a.slice/b.service/cpu.max": "15000 10000" },
    1.5,
  ],
  [
    "a stricter group above",
    "0::/a/b",
    { "a/b/cpu.max": "2000 1000", "a/cpu.max": "1000 4000" },
    0.25,
  ],
  ["a group with colons", "0::/a:cri:b", { "a:cri:b/cpu.max": "100000 100000" }, 1],
  ["version 1", "3:cpuset:/c\n2:cpuacct:/b\n1:cpu:/a\n0::/", version1("/a", 30_000), 0.3],
  ["version 1 without a limit", "1:cpu:/a", version1("/a", -1), NONE],
  ["a container that is told the host's path", "4:cpu,cpuacct:/docker/a", version1("", 200_000), 2],
])("the limit of %s", (_, groups, files, cores) => {
  const read = (path: string) => {
    const text = path === "/proc/self/cgroup" ? groups : files[path.replace("/sys/fs/cgroup/", "")];
    return text ? `${text}\n` : "";
  };
  expect(readCpuLimit(read)).toBe(cores);
});
