// What `CrashingStore` and its child, writer.ts, tell each other.
import { existsSync, readFileSync } from "node:fs";
import type { Shape, State } from "./workload.js";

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
  readonly crashAtCall: number | undefined;
  /** The `PowerDisk` whose power the child cuts as soon as its last step is done. */
  readonly powerDisk: string | undefined;
}

/** What a step took. Each is a scale on which to choose the moment of a crash. */
export interface Cost {
  readonly writtenBytes: number;
  readonly ms: number;
  readonly calls: number;
}

export type WriterReport =
  | { readonly kind: "found" | "committing"; readonly state: State }
  | { readonly kind: "acknowledged" | "crashing" }
  | { readonly kind: "last step"; readonly writtenBytes: number }
  | { readonly kind: "done"; readonly cost: Cost }
  | { readonly kind: "failed" | "no power cut"; readonly message: string };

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
