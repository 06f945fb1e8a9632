import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { messageOf } from "@kvorum/base";
import type { Engine } from "../../port.js";
import { withoutNumbers } from "../assertions.js";
import type { ConformanceContext } from "../context.js";
import { Ledger, type Round, type Step, startWriter, type WriterReport } from "../crash/round.js";
import { findState, nextCommit } from "../crash/workload.js";
import { requireDataInDirectory } from "../directory.js";
import { REPORTS } from "../process/child.js";
import { CrashImages, type Loss } from "./crash-images.js";
import { DiskModel } from "./disk-model.js";
import {
  type Call,
  followTrace,
  type Result,
  requireStrace,
  straceCommand,
  type Tampering,
  textOf,
} from "./strace.js";

export interface TracedRun extends Tampering {
  readonly steps: readonly Step[];
  /** The process also stops as each step ends, and this is called at each stop. */
  onStop?(): Promise<void>;
  /** Called in the order of the trace. */
  onReport?(report: WriterReport): void;
  onResult?(call: Call, result: Result): void;
}

/** Images of one run. Each costs a copy, an open and a scan of the store. */
const IMAGES_MAX = 60;

export const UNSEEN = "the engine changes its files in a way that strace does not show";

/** Registers a check that traces the engine. It gets a store's directory, which doesn't exist. */
export function testTraced(
  context: ConformanceContext,
  name: string,
  body: (engine: Engine, directory: string) => Promise<void>,
): void {
  context.testSlow(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    context.loadable();
    requireStrace(context);
    await requireDataInDirectory(context, engine, directory);
    await body(engine, directory);
  });
}

/**
 * One life of the writer under strace. The process is not killed to see what a crash leaves: it is
 * stopped, and a copy of its store is opened here. So one life yields many crashes, as in
 * CrashMonkey (Mohan et al., OSDI 2018).
 */
export class TracedWriter {
  readonly model: DiskModel;
  readonly images: CrashImages;
  /** What the writer is doing, such as "a commit", and how many steps it has begun. */
  step = { name: "the first open", number: 0, isDone: false };
  /** The weightiest change since the stop before this one, such as "rename of merge.log". */
  change = "";
  readonly #context: ConformanceContext;
  readonly #engine: Engine;
  readonly #ledger: Ledger;
  readonly #situations = new Set<string>();
  #imagesMade = 0;
  #imagesMissed = 0;

  /** @param ledger what earlier writers have left in the directory */
  constructor(context: ConformanceContext, engine: Engine, directory: string, ledger?: Ledger) {
    this.#context = context;
    this.#engine = engine;
    this.#ledger = ledger ?? new Ledger();
    if (ledger !== undefined) this.step.name = "recovery";
    this.model = new DiskModel(directory);
    this.images = new CrashImages(this.model);
  }

  /** Where the writer is, as in "a kill ...". */
  get moment(): string {
    const { name, isDone } = this.step;
    return isDone ? `right after ${name}` : `during ${name}, after ${this.change}`;
  }

  /** @throws AssertionError if the writer fails, unless a call was made to fail */
  async run(run: TracedRun): Promise<void> {
    const round: Round = {
      ...this.#ledger.round(this.#context.loadable(), this.model.directory, run.steps),
      stopsAfterSteps: run.onStop !== undefined,
      survivesDefragmentation: (run.fails ?? run.fullAt) !== undefined,
    };
    // The trace tells when each report was made; its content comes by another pipe.
    const reports: WriterReport[] = [];
    let onArrival = () => {};
    const child = startWriter(round, {
      tracer: straceCommand(run),
      // With one thread for Node's file calls, their numbers are the same in each run. No call
      // through io_uring could be seen.
      env: { UV_THREADPOOL_SIZE: "1", UV_USE_IO_URING: "0" },
      onReport(report) {
        reports.push(report);
        onArrival();
      },
    });
    let made = 0;
    let seen = 0;
    let isInjected = false;
    const catchUp = async (): Promise<void> => {
      while (reports.length < made) {
        const arrival = new Promise<false>((resolve) => (onArrival = () => resolve(false)));
        if (await Promise.race([arrival, child.ended])) break;
      }
      for (; seen < Math.min(made, reports.length); seen++) this.#note(reports[seen]!, run);
    };
    try {
      await followTrace(child.trace!, child.pid, {
        onCall: (call) => {
          const finish = this.model.onCall(call);
          return (result) => {
            finish(result);
            isInjected ||= result.isInjected;
            run.onResult?.(call, result);
            return isReport(call, child.pid) && ++made > seen ? catchUp() : undefined;
          };
        },
        onStop: async () => {
          this.images.holdFiles();
          const changes = [...this.model.changes].reverse();
          this.model.changes.clear();
          this.change = changes.find((text) => !/^(write|sync)/.test(text)) ?? changes[0] ?? "";
          await run.onStop?.();
        },
      });
    } finally {
      child.kill();
      child.trace!.close();
      await child.ended;
      this.images.close();
    }
    // A kill can cut off the trace of the last report.
    made = reports.length;
    await catchUp();
    const last = reports.at(-1);
    if (isInjected || last?.kind === "done") return;
    assert.fail(last?.kind === "failed" ? last.message : `the process ${await child.ended}`);
  }

  /**
   * Whether a crash in one of these situations is worth an image. Those that differ only in the
   * numbers in file names are alike, and only the first is tried.
   */
  isNew(situations: readonly string[]): boolean {
    const known = this.#situations.size;
    for (const situation of situations) this.#situations.add(withoutNumbers(situation));
    return this.#situations.size > known && this.#imagesMade < IMAGES_MAX;
  }

  /**
   * Opens what a crash with this loss would leave now.
   * @param isUsed also commits to it, and opens it again
   * @returns what is wrong with it, if anything
   */
  async crash(loss: Loss, { isUsed = false } = {}): Promise<string | undefined> {
    if (!existsSync(this.model.directory)) return undefined;
    const directory = `${this.model.directory}-image-${this.#imagesMade++}`;
    if (!this.images.write(loss, directory)) this.#imagesMissed++;
    else {
      try {
        await this.#verify(directory, { isUsed });
      } catch (error) {
        return messageOf(error);
      }
    }
    await rm(directory, { recursive: true, force: true });
    this.#context.noteProgress();
    return undefined;
  }

  /** Ends the running check if the images may have kept data that a power cut would lose. */
  requireExplained(): void {
    const names = [...this.images.unexplained].slice(0, 4).join(", ");
    if (names) this.#context.cannotCheck(`${UNSEEN}, so the trace does not explain ${names}`);
    if (2 * this.#imagesMissed > this.#imagesMade) this.#context.cannotCheck(UNSEEN);
  }

  async #verify(directory: string, { isUsed }: { readonly isUsed: boolean }): Promise<void> {
    let store = await this.#engine.open({ directory });
    try {
      const state = await findState(store, this.#ledger.allowed);
      if (!isUsed) return;
      const next = nextCommit(state, { puts: 4, valueBytes: 10 }, this.#ledger.nextCommit);
      await store.commit(next.ops);
      await store.close();
      store = await this.#engine.open({ directory });
      await findState(store, [next.state]);
    } finally {
      await store.close();
    }
  }

  #note(report: WriterReport, run: TracedRun): void {
    this.#ledger.note(report);
    if (report.kind === "step") {
      this.step = { name: report.name, number: this.step.number + 1, isDone: false };
      this.#context.noteProgress();
    }
    if (report.kind === "step done") this.step.isDone = true;
    run.onReport?.(report);
  }
}

function isReport({ thread, name, args }: Call, pid: number): boolean {
  const isWrite = thread === pid && name === "write" && args[0]!.startsWith(`${REPORTS}<`);
  return isWrite && textOf(args[1]!).startsWith('{"kind"');
}
