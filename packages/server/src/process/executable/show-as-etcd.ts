import { writeFileSync } from "node:fs";
import { messageOf } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";

/**
 * Makes the process look like `etcd ARGS` to ps, pgrep and pidof. Scripts find etcd by its name or
 * the start of its command line, and audits read its flags there. This overwrites the original
 * arguments in /proc/self/cmdline.
 */
export function showAsEtcd(args: readonly string[], logger: Logger): void {
  process.title = ["etcd", ...args].join(" ");
  if (process.platform !== "linux") return;
  try {
    // Node has set the short name to the title's first 15 bytes.
    writeFileSync("/proc/self/comm", "etcd");
  } catch (error) {
    logger.debug("failed to set the process name", { error: messageOf(error) });
  }
}
