// The messages between `CrashingStore` and its child process, writer.ts.
import { existsSync, readFileSync } from "node:fs";
import { type Child, type ChildOptions, startChild } from "../../process/child.ts";
import { EMPTY, type Shape, type State } from "./workload.ts";

export interface Commits extends Shape {
  /** How many such commits are made, with up to three in flight. Default: 1. */
  readonly times?: number;
}

export type Step =
  Commits | "defragment" | "keep defragmenting" | "keep a view" | "reopen" | "close";

/**
 * The input of one child process. The child checks that the store is in one of the `allowed`
 * states, takes the steps, and crashes during or after the last one.
 */
export interface Round {
  readonly backend: string;
  readonly directory: string;
  readonly allowed: readonly State[];
  readonly firstCommit: number;
  readonly steps: readonly Step[];
  /** If this is N, the child kills itself just before its last step's Nth call to node:fs. */
  readonly crashAtCall?: number | undefined;
  /** The `PowerDisk` whose power the child cuts as soon as its last step is done. */
  readonly powerDisk?: string | undefined;
  /** Whether the child stops itself with SIGSTOP after each step. */
  readonly stopsAfterSteps?: boolean;
  /** Whether the child continues after a failed defragmentation, as a member does. */
  readonly survivesDefragmentation?: boolean;
}

/**
 * What a step took: written bytes, time, and calls to node:fs. Later runs of the step use these to
 * choose the moment of a crash.
 */
export interface Cost {
  readonly writtenBytes: number;
  readonly ms: number;
  readonly calls: number;
}

export type WriterReport =
  | { readonly kind: "found" | "committing"; readonly state: State }
  | { readonly kind: "acknowledged" | "crashing" | "step done" }
  | { readonly kind: "step"; readonly name: string }
  | { readonly kind: "last step"; readonly writtenBytes: number }
  | { readonly kind: "done"; readonly cost: Cost }
  | { readonly kind: "failed" | "no power cut"; readonly message: string };

export function startWriter(
  input: Round,
  options: Omit<ChildOptions<WriterReport>, "input">,
): Child {
  const script = new URL("./writer.ts", import.meta.url);
  return startChild(script, { ...options, input });
}

/** Tracks which states a store may be in, from the reports of the children that wrote to it. */
export class Ledger {
  /**
   * The state after the last acknowledged commit, followed by the state after each commit in
   * flight.
   */
  allowed: State[] = [EMPTY];
  nextCommit = 1;

  note(report: WriterReport): void {
    if (report.kind === "found") this.allowed = [report.state];
    if (report.kind === "committing") this.allowed.push(report.state);
    if (report.kind === "committing") this.nextCommit++;
    if (report.kind === "acknowledged") this.allowed.shift();
  }

  round(backend: string, directory: string, steps: readonly Step[]): Round {
    return { backend, directory, steps, allowed: this.allowed, firstCommit: this.nextCommit };
  }
}

/**
 * A measure of how much a process has written, through system calls or a memory map. Some bytes
 * count twice. It is 0 on a system without /proc. Source: proc_pid_io(5).
 */
export function writtenBytesOf(pid: number): number {
  const path = `/proc/${pid}/io`;
  if (!existsSync(path)) return 0;
  const counters = readFileSync(path, "utf8").matchAll(/^(?:wchar|write_bytes): (\d+)$/gm);
  return [...counters].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}
