import type { Engine } from "@kvorum/backends";
import { assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Bench } from "tinybench";
import { directoryBytes, processUsage, usedBetween } from "../compare/process-usage.js";
import { CheckedStore, COMMIT_BYTES_MAX, COMMIT_RECORDS_MAX } from "./checked-store.js";
import type { EngineStep } from "./steps.js";

/** One round of one engine. */
export interface EngineTask {
  /** Exists, and is empty. */
  readonly directory: string;
  readonly keyCount: number;
  readonly valueBytes: number;
  readonly entropy: number;
}

/** What one step measured: `count` of `unit` in `ms`. */
export interface StepResult {
  readonly unit: string;
  readonly count: number;
  readonly ms: number;
  readonly storeBytes?: number;
  readonly writeAmplification?: number | undefined;
}

/** Runs a step, and records its result. */
export type RunStep = (name: EngineStep, measure: () => Promise<StepResult>) => Promise<void>;

/** A row that repeats an operation is short, since processes differ more than repetitions do. */
const REPEAT = { time: 100, warmupTime: 30, iterations: 1, warmupIterations: 1, throws: true };
const GETS_PER_SAMPLE = 250;
/** V8 optimizes a get after some thousands of calls; a very slow engine need not wait for that. */
const GET_WARMUP = { samples: 40, msMax: 1000 };
const SINGLE_COMMITS_MAX = 200;
/** Beside the reads, a tenth of a full commit starts at this interval. */
const BESIDE = { commits: 8, intervalMs: 20 };

/**
 * Does to a new store what a member does. Every engine makes the same writes, so each step finds
 * the same records. No step waits for an engine's background work, so that work slows its own next step.
 * @throws what `CheckedStore` throws
 */
export async function measureEngine(
  engine: Engine,
  task: EngineTask,
  step: RunStep,
): Promise<void> {
  const { keyCount, directory } = task;
  const store = await CheckedStore.open({ ...task, engine });
  const { persistent } = engine.capabilities;
  // A small store gets smaller commits, so that it has five of them.
  const commitRecords = Math.ceil(
    Math.min(COMMIT_RECORDS_MAX, COMMIT_BYTES_MAX / store.recordBytes, keyCount / 5),
  );
  /** The directory is measured after the close, which waits for the removal of replaced files. */
  const close = async (): Promise<{ storeBytes?: number }> => {
    // An engine may keep its data elsewhere, such as on a database server.
    const { sizeBytes } = store.backend.stat();
    await store.backend.close();
    return persistent ? { storeBytes: Math.max(sizeBytes, directoryBytes(directory)) } : {};
  };
  const before = processUsage(process.pid);
  await step("commit-many", () => commit(store, { total: keyCount, each: commitRecords }));
  await step("get", () => readRandom(store));
  await step("scan", () => repeat("records", store.revisions, () => store.scan()));
  await step("get-beside-commits", () => readBesideCommits(store, Math.ceil(commitRecords / 10)));
  if (persistent) {
    await step("reopen", async () => {
      const disk = await close();
      const { writtenBytes = 0 } = usedBetween(before, processUsage(process.pid));
      // Fewer bytes than can't be compressed mean that the writes bypassed this process's counters.
      const isSeen = writtenBytes >= store.revisions * Math.max(1, task.entropy * task.valueBytes);
      const amplification = writtenBytes / (store.revisions * store.recordBytes);
      // A member reads every record at its start, and an engine may defer work until then.
      const ms = (await store.reopen()) + (await store.scan());
      const writeAmplification = isSeen ? amplification : undefined;
      return { unit: "starts", count: 1, ms, writeAmplification, ...disk };
    });
  }
  const total = Math.min(SINGLE_COMMITS_MAX, keyCount);
  await step("commit-one", () => commit(store, { total, each: 1 }));
  await step("delete", () => timed("records", async () => (await store.compact()).deleted));
  await step("defragment", async () => {
    const result = await timed("defragmentations", async () => {
      await store.backend.defragment(ignoreProgress, () => true);
      return 1;
    });
    store.readRandom(GETS_PER_SAMPLE);
    await store.scan();
    return { ...result, ...(await close()) };
  });
}

function ignoreProgress(): void {}

/** Appends `total` records in commits of `each`. */
async function commit(
  store: CheckedStore,
  { total, each }: { readonly total: number; readonly each: number },
): Promise<StepResult> {
  const end = store.revisions + total;
  // The first commit is the warm-up: it may start a thread, and its code is not yet compiled.
  await store.append(each);
  return timed("records", async () => {
    while (store.revisions < end) await store.append(Math.min(each, end - store.revisions));
    return total - each;
  });
}

function readRandom(store: CheckedStore): Promise<StepResult> {
  const sample = (): number => store.readRandom(GETS_PER_SAMPLE);
  for (let i = 0, ms = 0; i < GET_WARMUP.samples && ms < GET_WARMUP.msMax; i++) ms += sample();
  return repeat("gets", GETS_PER_SAMPLE, sample);
}

/**
 * The commits are paced, or an engine that commits faster would read under more load. The time that
 * they take on the event loop counts against the reads, as it does in a member.
 */
async function readBesideCommits(store: CheckedStore, commitRecords: number): Promise<StepResult> {
  const result = { unit: "gets", count: 0, ms: 0 };
  let isCommitting = true;
  const write = async (): Promise<void> => {
    for (let i = 0; i < BESIDE.commits; i++) {
      const interval = new Promise<void>((resolve) => nodeClock.after(BESIDE.intervalMs, resolve));
      await Promise.all([store.append(commitRecords), interval]);
    }
  };
  const read = async (): Promise<void> => {
    while (isCommitting) {
      result.ms += store.readRandom(GETS_PER_SAMPLE);
      result.count += GETS_PER_SAMPLE;
      const startMs = nodeClock.nowMs();
      await new Promise<void>((resolve) => nodeClock.soon(resolve));
      result.ms += nodeClock.nowMs() - startMs;
    }
  };
  await Promise.all([write().finally(() => (isCommitting = false)), read()]);
  return result;
}

/** @param work returns how many of `unit` it did */
async function timed(unit: string, work: () => Promise<number>): Promise<StepResult> {
  const startMs = nodeClock.nowMs();
  return { unit, count: await work(), ms: nodeClock.nowMs() - startMs };
}

/**
 * Repeats `sample` after a warm-up. The total time counts, not the median, so a stall does too.
 * @param sample does `count` of `unit`, and returns its milliseconds
 */
async function repeat(
  unit: string,
  count: number,
  sample: () => number | Promise<number>,
): Promise<StepResult> {
  const bench = new Bench(REPEAT).add(unit, async () => ({ overriddenDuration: await sample() }));
  const [task] = await bench.run();
  const { result, runs } = task!;
  assert(result.state === "completed", "tinybench throws unless a task completes");
  return { unit, count: runs * count, ms: result.totalTime };
}
