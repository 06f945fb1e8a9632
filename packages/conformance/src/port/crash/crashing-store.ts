import assert from "node:assert/strict";
import { systemCode, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { ConformanceContext } from "../../context.ts";
import type { Child } from "../../process/child.ts";
import {
  type Cost,
  Ledger,
  type Round,
  type Step,
  startWriter,
  type WriterReport,
  writtenBytesOf,
} from "./round.ts";

/** Says when the writer crashes. By default it is killed right after its last step. */
export interface CrashPoint {
  /** If this is N, the writer is killed just before the last step's Nth call to node:fs. */
  readonly call?: number;
  /** Kill it once the last step has done this fraction of the work that an earlier run measured. */
  readonly progress?: { readonly fraction: number; readonly of: Cost };
  /** Cut the power of the `PowerDisk` in this directory right after the last step. */
  readonly powerDisk?: string;
}

/**
 * A step's progress is measured in written bytes only if the step writes at least this many.
 * Otherwise another process may be doing its writes, so elapsed time is used instead.
 */
export const MEASURABLE_BYTES = 16 << 10;

/**
 * A store that a series of child processes write to, each until it crashes. Each child first checks
 * what the previous crash has left, and then writes more. So the store is written to after each
 * recovery, with no clean close in between.
 */
export class CrashingStore {
  readonly ledger = new Ledger();
  readonly #context: ConformanceContext;
  readonly #directory: string;
  #lastCrash = "in a new store";

  constructor(context: ConformanceContext, directory: string) {
    this.#context = context;
    this.#directory = directory;
  }

  /**
   * Starts a child that checks the store, takes the steps, and crashes at `point`.
   * @param what names the crash in a failure's message, such as "a kill during a commit"
   * @returns the cost of the last step, or undefined if the crash interrupted it
   */
  async crash(
    what: string,
    steps: readonly Step[],
    point: CrashPoint = {},
  ): Promise<Cost | undefined> {
    const reports = await this.#runWriter(steps, point);
    let cost: Cost | undefined;
    for (const report of reports) {
      this.ledger.note(report);
      if (report.kind === "done") cost = report.cost;
      if (report.kind === "no power cut") this.#context.cannotCheck(report.message);
      if (report.kind === "failed") {
        assert.fail(`${this.#lastCrash} (seed ${this.#context.seed}): ${report.message}`);
      }
    }
    this.#lastCrash = `after ${what}`;
    this.#context.noteProgress();
    return cost;
  }

  /** Checks what the last crash has left. */
  async verify(): Promise<void> {
    await this.crash("a close", ["close"]);
  }

  async #runWriter(steps: readonly Step[], point: CrashPoint): Promise<WriterReport[]> {
    const input: Round = {
      ...this.ledger.round(this.#context.loadable(), this.#directory, steps),
      crashAtCall: point.call,
      powerDisk: point.powerDisk,
    };
    const reports: WriterReport[] = [];
    let isEndExpected = false;
    let watch: Timer | undefined;
    const child = startWriter(input, {
      onReport(report) {
        reports.push(report);
        isEndExpected ||= ["crashing", "done", "failed", "no power cut"].includes(report.kind);
        if (report.kind !== "last step" || point.progress === undefined) return;
        const { fraction, of } = point.progress;
        const progress = progressOf(child, of, report.writtenBytes);
        watch = nodeClock.every(1, () => {
          if (progress() < fraction) return;
          isEndExpected = true;
          child.kill();
        });
      },
    });
    const ending = await child.ended.finally(() => watch?.clear());
    if (!isEndExpected) reports.push({ kind: "failed", message: `the process ${ending}` });
    return reports;
  }
}

/**
 * Returns a function that measures the progress of a step that begins now, as a fraction of its
 * earlier cost. It prefers written bytes to elapsed time, because a byte count depends neither on
 * the machine's load nor on how long the engine takes to prepare its writes.
 */
function progressOf(child: Child, cost: Cost, startBytes: number): () => number {
  const startMs = nodeClock.nowMs();
  if (cost.writtenBytes < MEASURABLE_BYTES) return () => (nodeClock.nowMs() - startMs) / cost.ms;
  return () => {
    try {
      return (writtenBytesOf(child.pid) - startBytes) / cost.writtenBytes;
    } catch (error) {
      // The child has just ended.
      if (["ESRCH", "ENOENT", "EACCES"].includes(systemCode(error) ?? "")) return 0;
      throw error;
    }
  };
}
