import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import type { Engine } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import type { ConformanceContext } from "../../context.ts";
import { REPORTS } from "../../process/child.ts";
import { withoutNumbers } from "../assertions.ts";
import { Ledger, type Round, type Step, startWriter, type WriterReport } from "../crash/round.ts";
import { findState, nextCommit } from "../crash/workload.ts";
import { requireDataInDirectory } from "../directory.ts";
import { CrashImages, type Loss } from "./crash-images.ts";
import { DiskModel } from "./disk-model.ts";
import {
  type Call,
  followTrace,
  type Result,
  requireStrace,
  straceCommand,
  type Tampering,
  textOf,
} from "./strace.ts";

/** What the writer does in one run, and the callbacks that observe it. */
export interface TracedRun extends Tampering {
  readonly steps: readonly Step[];
  /**
   * Called each time SIGSTOP pauses the writer. If it is set, the writer also pauses after each
   * step.
   */
  onStop?(): Promise<void>;
  /** Called with each of the writer's reports, in order with the traced calls. */
  onReport?(report: WriterReport): void;
  onResult?(call: Call, result: Result): void;
}

/**
 * The maximum number of crash images in one run. Each costs a copy, an open and a scan of the
 * store.
 */
const IMAGES_MAX = 60;

/** The reason to skip a check when the trace doesn't account for the engine's files. */
export const UNSEEN = "the engine changes its files in a way that strace does not show";

/**
 * Registers a check that traces the engine. `body` gets a store directory that doesn't exist yet.
 */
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
 * Runs the writer process (crash/writer.ts) once under strace, and simulates crashes along the way.
 * The process is not killed for a crash. It is stopped, its store is copied as the crash would
 * leave it, and this process opens the copy. So one run tests many crashes, as in CrashMonkey
 * (Mohan et al., OSDI 2018).
 */
export class TracedWriter {
  readonly model: DiskModel;
  readonly images: CrashImages;
  /** The writer's current step, such as "a commit". Steps count from 1, and the open is step 0. */
  step = { name: "the first open", number: 0, isDone: false };
  /**
   * The last file change since the writer was previously paused, such as "rename of merge.log". It
   * is a write or a sync only if nothing else has changed.
   */
  change = "";
  readonly #context: ConformanceContext;
  readonly #engine: Engine;
  readonly #ledger: Ledger;
  readonly #situations = new Set<string>();
  #imagesMade = 0;
  #imagesMissed = 0;

  /** @param ledger the states that earlier writers may have left in the directory */
  constructor(context: ConformanceContext, engine: Engine, directory: string, ledger?: Ledger) {
    this.#context = context;
    this.#engine = engine;
    this.#ledger = ledger ?? new Ledger();
    if (ledger !== undefined) this.step.name = "recovery";
    this.model = new DiskModel(directory);
    this.images = new CrashImages(this.model);
  }

  /** Describes the current moment for a message. It completes a phrase such as "after a kill". */
  get moment(): string {
    const { name, isDone } = this.step;
    return isDone ? `right after ${name}` : `during ${name}, after ${this.change}`;
  }

  /**
   * Runs the writer to its end.
   * @throws AssertionError if the writer fails although no failure was injected
   */
  async run(run: TracedRun): Promise<void> {
    const round: Round = {
      ...this.#ledger.round(this.#context.loadable(), this.model.directory, run.steps),
      stopsAfterSteps: run.onStop !== undefined,
      survivesDefragmentation: (run.fails ?? run.fullAt) !== undefined,
    };
    // The reports arrive through their own pipe. The trace shows the write of each, which tells
    // where it belongs among the other calls.
    const reports: WriterReport[] = [];
    let onArrival = () => {};
    const child = startWriter(round, {
      tracer: straceCommand(run),
      // With a single thread for Node's file calls, strace numbers them the same in each run.
      // io_uring is off, because strace can't see its operations.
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
   * Records these descriptions of a crash, and returns whether the crash is worth an image. That is
   * the case if a description is new, and `IMAGES_MAX` is not reached. Numbers in file names are
   * ignored.
   */
  isNew(situations: readonly string[]): boolean {
    const known = this.#situations.size;
    for (const situation of situations) this.#situations.add(withoutNumbers(situation));
    return this.#situations.size > known && this.#imagesMade < IMAGES_MAX;
  }

  /**
   * Simulates a crash now: makes an image with this loss, opens it, and checks its records.
   * @param commitsAfterCrash also commits to the image, and then reopens it
   * @returns what is wrong with the image; undefined if nothing is, or if no image could be made
   */
  async crash(loss: Loss, { commitsAfterCrash = false } = {}): Promise<string | undefined> {
    if (!existsSync(this.model.directory)) return undefined;
    const directory = `${this.model.directory}-image-${this.#imagesMade++}`;
    if (!this.images.write(loss, directory)) this.#imagesMissed++;
    else {
      try {
        await this.#verify(directory, { commitsAfterCrash });
      } catch (error) {
        return messageOf(error);
      }
    }
    await rm(directory, { recursive: true, force: true });
    this.#context.noteProgress();
    return undefined;
  }

  /**
   * Skips the running check if the trace has missed file changes. The images may then have kept
   * data that a power cut would lose.
   */
  requireExplained(): void {
    const names = [...this.images.unexplained].slice(0, 4).join(", ");
    if (names) this.#context.cannotCheck(`${UNSEEN}, so the trace does not explain ${names}`);
    if (2 * this.#imagesMissed > this.#imagesMade) this.#context.cannotCheck(UNSEEN);
  }

  async #verify(
    directory: string,
    { commitsAfterCrash }: { readonly commitsAfterCrash: boolean },
  ): Promise<void> {
    let store = await this.#engine.open({ directory });
    try {
      const state = await findState(store, this.#ledger.allowed);
      if (!commitsAfterCrash) return;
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

/** Whether a traced call is the writer sending a report to this process. */
function isReport({ thread, name, args }: Call, pid: number): boolean {
  const isWrite = thread === pid && name === "write" && args[0]!.startsWith(`${REPORTS}<`);
  return isWrite && textOf(args[1]!).startsWith('{"kind"');
}
