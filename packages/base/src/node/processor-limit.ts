import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** Where systemd and the container runtimes mount the control groups. */
const ROOT = "/sys/fs/cgroup";

type Read = (path: string) => string;

/**
 * The cores that the process's control groups allow it on average, such as 0.5 for Kubernetes'
 * `500m`; infinite without a limit. Node's `availableParallelism` knows no fractions.
 *
 * A limit of any group above counts too. A container may see its own group at the root, while
 * `/proc` names the host's path. Source: cgroups(7), and Linux's sched-bwc.rst and cgroup-v2.rst.
 */
export function readProcessorLimit(read: Read = textOf): number {
  const groups = read("/proc/self/cgroup");
  const ofVersion1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1];
  const own = ofVersion1 ?? /^0::(\/.*)$/m.exec(groups)?.[1];
  let coresMax = Number.POSITIVE_INFINITY;
  if (own === undefined) return coresMax;
  for (let group = own; ; group = posix.dirname(group)) {
    const [quotaUs, periodUs] =
      ofVersion1 === undefined
        ? read(posix.join(ROOT, group, "cpu.max")).split(" ")
        : ["quota", "period"].map((of) => read(posix.join(ROOT, "cpu", group, `cpu.cfs_${of}_us`)));
    // No limit is "max" or -1.
    const cores = Number(quotaUs) / Number(periodUs);
    if (cores > 0) coresMax = Math.min(coresMax, cores);
    if (group === "/") return coresMax;
  }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // Other systems lack these files, as do groups without the controller: no limit is known.
    return "";
  }
}
