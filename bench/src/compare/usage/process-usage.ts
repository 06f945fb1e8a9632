import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { readProc } from "@kvorum/base/node";
import type { ThreadTime } from "../../load/load-result.ts";

/** What a process has used so far; undefined where the system does not tell (only Linux does). */
export interface ProcessUsage {
  readonly cpuSeconds: number | undefined;
  readonly rssBytes: number | undefined;
  /** The most it ever had. */
  readonly rssPeakBytes: number | undefined;
  /** Memory it changed that goes to a disk. Since Linux 6.16 a page on ext4 may count as 2 MiB. */
  readonly dirtiedBytes: number | undefined;
  /** What it asked to write, sockets included. */
  readonly outputBytes: number | undefined;
}

/** What a process used during a run; undefined where the system does not tell. */
interface RunCost {
  readonly cpuSeconds: number | undefined;
  /** Bytes it caused to be sent to the disk. */
  readonly writtenBytes: number | undefined;
}

/** Linux counts CPU time in these units, whatever the kernel's own tick (proc(5), USER_HZ). */
export const TICKS_PER_SECOND = 100;

export function processUsage(pid: number): ProcessUsage {
  const io = readProc(`/proc/${pid}/io`);
  return {
    cpuSeconds: cpuSeconds(readProc(`/proc/${pid}/stat`)),
    rssBytes: kilobytes(readProc(`/proc/${pid}/status`), "VmRSS"),
    rssPeakBytes: kilobytes(readProc(`/proc/${pid}/status`), "VmHWM"),
    dirtiedBytes: counter(io, "write_bytes"),
    outputBytes: counter(io, "wchar"),
  };
}

export function usedBetween(before: ProcessUsage, after: ProcessUsage): RunCost {
  const growth = (name: keyof ProcessUsage): number | undefined => {
    const [from, to] = [before[name], after[name]];
    return from === undefined || to === undefined ? undefined : Math.max(0, to - from);
  };
  const [dirtied, output] = [growth("dirtiedBytes"), growth("outputBytes")];
  return {
    cpuSeconds: growth("cpuSeconds"),
    // Both overcount, so the one that grew less is nearer to the truth.
    writtenBytes:
      dirtied === undefined || output === undefined ? undefined : Math.min(dirtied, output),
  };
}

/**
 * The times of a process's main thread, or of the calling thread. Source: Linux's
 * Documentation/scheduler/sched-stats.rst.
 */
export function threadTime(pid: number | "thread-self" = "thread-self"): ThreadTime {
  const [runningNs, starvedNs] = readProc(`/proc/${pid}/schedstat`).split(" ").map(number);
  return {
    runningSeconds: (runningNs ?? Number.NaN) / 1e9,
    starvedSeconds: (starvedNs ?? Number.NaN) / 1e9,
  };
}

export function timeBetween(before: ThreadTime, after: ThreadTime): ThreadTime {
  return {
    runningSeconds: after.runningSeconds - before.runningSeconds,
    starvedSeconds: after.starvedSeconds - before.starvedSeconds,
  };
}

/** Resident memory that is no page of a file; undefined once the process has ended. */
export function anonymousBytes(pid: number): number | undefined {
  return kilobytes(readProc(`/proc/${pid}/status`), "RssAnon");
}

/**
 * Whether a thread of the process is neither stopped nor dead; false except on Linux. A thread in
 * vfork(2) does not count: it only waits for its child, which the same signal may have stopped.
 */
export function hasRunningThread(pid: number): boolean {
  let threads: string[];
  try {
    threads = readdirSync(`/proc/${pid}/task`);
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
  return threads.some(
    (id) =>
      // The state follows the name, which is in brackets: proc_pid_stat(5).
      /\) [RSD] [^)]*$/.test(readProc(`/proc/${pid}/task/${id}/stat`)) &&
      readProc(`/proc/${pid}/task/${id}/wchan`) !== "kernel_clone",
  );
}

/** Sums the usage of a cluster's members; a value is undefined if any member's is unknown. */
export function sumUsage(usages: readonly ProcessUsage[]): ProcessUsage {
  const sum = (pick: (usage: ProcessUsage) => number | undefined): number | undefined =>
    usages.reduce<number | undefined>((total, usage) => {
      const value = pick(usage);
      return total === undefined || value === undefined ? undefined : total + value;
    }, 0);
  return {
    cpuSeconds: sum((usage) => usage.cpuSeconds),
    rssBytes: sum((usage) => usage.rssBytes),
    rssPeakBytes: sum((usage) => usage.rssPeakBytes),
    dirtiedBytes: sum((usage) => usage.dirtiedBytes),
    outputBytes: sum((usage) => usage.outputBytes),
  };
}

/**
 * Bytes that a directory occupies on its disk: whole blocks, holes not counted, and a file with
 * several names once.
 * @param except directories of this name are left out
 */
export function directoryBytes(directory: string, except?: string): number {
  const files = new Map<number, number>();
  noteFiles(files, { directory, except });
  return [...files.values()].reduce((sum, bytes) => sum + bytes, 0);
}

/** @param files takes their bytes, by inode */
function noteFiles(
  files: Map<number, number>,
  { directory, except }: { readonly directory: string; readonly except: string | undefined },
): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    try {
      if (!entry.isDirectory()) {
        const { ino, blocks } = lstatSync(path);
        files.set(ino, blocks * 512);
      } else if (entry.name !== except) noteFiles(files, { directory: path, except });
    } catch (error) {
      // A running server deletes files; what is gone occupies nothing.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
}

/** Fields 14 and 15 (user and system time); the name in field 2 may hold spaces and brackets. */
function cpuSeconds(stat: string): number | undefined {
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const user = number(fields[11]);
  const system = number(fields[12]);
  if (user === undefined || system === undefined) return undefined;
  return (user + system) / TICKS_PER_SECOND;
}

function counter(io: string, name: string): number | undefined {
  return number(new RegExp(`^${name}: (\\d+)$`, "m").exec(io)?.[1]);
}

function kilobytes(status: string, name: string): number | undefined {
  const value = number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]);
  return value === undefined ? undefined : value * 1024;
}

function number(text: string | undefined): number | undefined {
  return text === undefined || text === "" ? undefined : Number(text);
}
