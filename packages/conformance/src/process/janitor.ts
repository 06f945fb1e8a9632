// The cleanup process of a `Scratch`. Its owner is the process that started it. The janitor creates
// the directory and waits until its stdin closes. Then it kills the process groups that the owner
// has registered, unmounts what is mounted in the directory, and removes it.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { messageOf } from "@kvorum/base";
import { ignoreDebugSignal } from "@kvorum/base/node";
import { readMounts } from "../port/disk/mounts.ts";
import { killGroup } from "./child.ts";

/** Killed processes hold their files for a moment, and longer if they are in a sync. */
const ATTEMPTS = 300;
const RETRY_MS = 100;

ignoreDebugSignal();
// A service manager signals every process at once. The janitor must outlive its owner to clean up.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => {});
// The owner may be gone before it has read the path; the directory must still be removed.
process.stdout.on("error", () => {});

const directory = makeDirectory(process.argv[2]!);
if (directory !== undefined) {
  const groups = new Set<number>();
  for await (const line of createInterface(process.stdin)) {
    const [verb, pid] = line.split(" ");
    if (verb === "guard") groups.add(Number(pid));
    else groups.delete(Number(pid));
  }
  for (const pid of groups) killGroup(pid);
  remove(directory);
}

function makeDirectory(parent: string): string | undefined {
  try {
    const path = mkdtempSync(join(parent, "kvorum-check-"));
    process.stdout.write(`${JSON.stringify({ path })}\n`);
    return path;
  } catch (error) {
    process.stdout.write(`${JSON.stringify({ error: messageOf(error) })}\n`);
    return undefined;
  }
}

function remove(path: string): void {
  const mounted = () => readMounts().filter(({ point }) => point.startsWith(`${path}/`));
  for (let attempt = 1; ; attempt++) {
    const isLast = attempt === ATTEMPTS;
    try {
      // A loop device that `mount` has set up is detached with its file system.
      for (const { point } of mounted()) spawnSync("umount", isLast ? ["-l", point] : [point]);
      if (mounted().length > 0) throw new Error(`a file system is still mounted in ${path}`);
      rmSync(path, { recursive: true, force: true });
      return;
    } catch (error) {
      if (isLast) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
}
