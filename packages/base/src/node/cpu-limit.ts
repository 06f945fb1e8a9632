import { cgroupsOf, type ReadText } from "./cgroups.js";

/**
 * The lowest CPU quota of the process's cgroup and its ancestors, in cores: 0.5 for Kubernetes'
 * `500m`, infinite without a limit. Node's `availableParallelism` knows no fractions.
 * Source: Linux's sched-bwc.rst and cgroup-v2.rst.
 */
export function readCpuLimit(readText?: ReadText): number {
  const limits = cgroupsOf("cpu", readText).map(({ version, read }) => {
    const [quotaUs, periodUs] =
      version === 2
        ? read("cpu.max").split(" ")
        : [read("cpu.cfs_quota_us"), read("cpu.cfs_period_us")];
    return Number(quotaUs) / Number(periodUs);
  });
  // No limit is "max" or -1.
  return Math.min(...limits.filter((cores) => cores > 0));
}
