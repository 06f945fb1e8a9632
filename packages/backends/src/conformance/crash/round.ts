// What `CrashingStore` and its child, writer.ts, tell each other.
import { existsSync, readFileSync } from "node:fs";
import { type Child, type ChildOptions, startChild } from "../process/child.js";
import { EMPTY, type Shape, type State } from "./workload.js";

export interface Commits extends Shape {
  /** How many such commits are made, with up to three in flight. Default: 1. */
  readonly times?: number;
}

export type Step =
  | Commits
  | "defragment"
  | "keep defragmenting"
  | "keep a view"
  | "reopen"
  | "close";

/** One life of the child: it checks the store, takes the steps, and crashes in or after the last. */
export interface Round {
  readonly backend: string;
  readonly directory: string;
  readonly allowed: readonly State[];
  readonly firstCommit: number;
  readonly steps: readonly Step[];
  /** The child kills itself before this call to node:fs of its last step, counted from 1. */
  readonly crashAtCall?: number | undefined;
  /** The `PowerDisk` whose power the child cuts as soon as its last step is done. */
  readonly powerDisk?: string | undefined;
  /** The child stops itself, by SIGSTOP, as each step ends. */
  readonly stopsAfterSteps?: boolean;
  /** The child goes on after a defragmentation that fails, as a member does. */
  readonly survivesDefragmentation?: boolean;
}

/** What a step took. Each is a scale on which to choose the moment of a crash. */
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
  const script = new URL("../../../dist/conformance/crash/writer.js", import.meta.url);
  return startChild(script, { ...options, input });
}

/** What a store may hold, by the reports of the children that wrote to it. */
export class Ledger {
  /** The state after the last acknowledged commit, and after each one in flight. */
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
 * A measure of how much a process has written, by calls or through a memory map; always 0 where
 * the system doesn't tell. Source: proc_pid_io(5).
 */
export function writtenBytesOf(pid: number): number {
  const path = `/proc/${pid}/io`;
  if (!existsSync(path)) return 0;
  const counters = readFileSync(path, "utf8").matchAll(/^(?:wchar|write_bytes): (\d+)$/gm);
  return [...counters].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}
