import { totalmem } from "node:os";

/** What the process may have: the limit of its control group, or the memory of the machine. */
export function memoryLimitBytes(): number {
  // Without a limit Node answers 0, or more than there is.
  return Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
}
