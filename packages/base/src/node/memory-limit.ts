import { totalmem } from "node:os";
import { cgroupsOf, type ReadText } from "./cgroups.ts";

/** Above `memory.high` the kernel throttles the process, so it counts as a limit, as in libuv. */
const LIMIT_FILES = { 1: ["memory.limit_in_bytes"], 2: ["memory.max", "memory.high"] } as const;

/**
 * The lowest memory limit of the process's cgroup and its ancestors, or the machine's memory.
 * Node's `constrainedMemory` misses an ancestor's limit, such as that of a systemd slice.
 */
export function memoryLimitBytes(readText?: ReadText): number {
  const limits = cgroupsOf("memory", readText).flatMap(({ version, read }) =>
    LIMIT_FILES[version].map((name) => Number(read(name))),
  );
  // No limit is "max", 0, or more than the machine has.
  const all = [...limits, process.constrainedMemory(), totalmem()];
  return Math.min(...all.filter((bytes) => bytes > 0));
}
