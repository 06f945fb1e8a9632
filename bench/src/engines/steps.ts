import { assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Bench } from "tinybench";
import { ownActivity } from "./background-work.ts";
import type { CheckedStore } from "./checked-store.ts";
import { COLD_GETS } from "./cold-gets.ts";
import { STEADY_STATE } from "./steady-state.ts";
import type { EngineStep, StepContext, StepResult } from "./step.ts";

const REPEAT = { warmupTime: 30, iterations: 1, warmupIterations: 1, throws: true };
const GETS_PER_SAMPLE = 250;
/** V8 optimizes a get after some thousands of calls; a very slow engine need not wait for that. */
const GET_WARMUP = { samples: 40, msMax: 1000 };
const SINGLE_COMMITS_MAX = 200;
/** Beside the reads, a tenth of a full commit starts at this interval. */
const BESIDE = { commits: 8, intervalMs: 20 };
const SINGLY_TIMED_GETS = 1000;

/**
 * The steps of a round, in their order: the workloads of the JSON report. On the first store no step
 * waits for the engine's background work, so that work slows its own next step.
 */
export const ENGINE_STEPS: readonly EngineStep[] = [
  {
    name: "commit-many",
    title: "full commits into a new store",
    run: ({ store, keyCount, commitRecords }) =>
      commit(store, { total: keyCount, each: commitRecords }),
  },
  { name: "get", title: "gets of random revisions", run: readRandom },
  {
    name: "scan",
    title: "scans of all revisions",
    run: ({ store, seconds }) =>
      repeat({ unit: "records", count: store.revisions, seconds }, () => store.scan()),
  },
  {
    name: "get-beside-commits",
    title: "gets of random revisions beside paced commits",
    run: ({ store, commitRecords }) => readBesideCommits(store, Math.ceil(commitRecords / 10)),
  },
  {
    name: "reopen",
    title: "opening the store and scanning it, as at a restart",
    needsControl: true,
    run: reopen,
  },
  {
    name: "commit-one",
    title: "commits of one record, one at a time",
    run: ({ store, keyCount }) =>
      commit(store, { total: Math.min(SINGLE_COMMITS_MAX, keyCount), each: 1 }),
  },
  {
    name: "delete",
    title: "deletion of three revisions in four, as in a compaction",
    run: compact,
  },
  { name: "defragment", title: "defragmentation after that deletion", run: defragment },
  STEADY_STATE,
  COLD_GETS,
];

/** Appends `total` records in commits of `each`. */
async function commit(
  store: CheckedStore,
  { total, each }: { readonly total: number; readonly each: number },
): Promise<StepResult> {
  // The first commit is the warm-up: it may start a thread, and its code is not yet compiled.
  await store.append(each);
  return timed("records", total - each, () => store.fill(total - each, each));
}

async function readRandom({ store, seconds }: StepContext): Promise<StepResult> {
  const sample = (): number => store.readRandom(GETS_PER_SAMPLE);
  for (let i = 0, ms = 0; i < GET_WARMUP.samples && ms < GET_WARMUP.msMax; i++) ms += sample();
  const result = await repeat({ unit: "gets", count: GETS_PER_SAMPLE, seconds }, sample);
  // Latencies are taken apart from the rate, which a clock reading for each get would lower.
  const length = Math.min(SINGLY_TIMED_GETS, result.count);
  return { ...result, latenciesMs: Array.from({ length }, () => store.readRandom(1)) };
}

async function reopen({ store }: StepContext): Promise<StepResult> {
  await store.close();
  const disk = { storeBytes: store.diskBytes(), writeAmplification: store.writeAmplification() };
  // A member reads every record at its start, and an engine may defer work until then.
  return { unit: "starts", count: 1, ms: (await store.reopen()) + (await store.scan()), ...disk };
}

/** It keeps one revision in four, scattered by a multiplicative hash. */
function compact({ store }: StepContext): Promise<StepResult> {
  const all = Uint32Array.from({ length: store.revisions }, (_, revision) => revision);
  const deleted = all.filter((revision) => Math.imul(revision, 0x9e3779b1) >>> 30 !== 0);
  return timed("records", deleted.length, () => store.remove(deleted));
}

async function defragment({ store, engine }: StepContext): Promise<StepResult> {
  const result = await timed("defragmentations", 1, async () => {
    await store.backend.defragment(ignoreProgress, () => true);
    return [];
  });
  store.readRandom(GETS_PER_SAMPLE);
  await store.scan();
  await store.close();
  return engine.capabilities.persistent ? { ...result, storeBytes: store.diskBytes() } : result;
}

function ignoreProgress(): void {}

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

/** @param work does `count` of `unit`, and returns the milliseconds of each of its commits */
async function timed(
  unit: string,
  count: number,
  work: () => Promise<number[]>,
): Promise<StepResult> {
  const [startMs, before] = [nodeClock.nowMs(), ownActivity()];
  const latenciesMs = await work();
  const cpuSeconds = (ownActivity().cpuMs - before.cpuMs) / 1000;
  return { unit, count, ms: nodeClock.nowMs() - startMs, latenciesMs, cpuSeconds };
}

/**
 * Repeats `sample` after a warm-up. The total time counts, not the median, so a stall does too.
 * @param sample does `count` of `unit`, and returns its milliseconds
 */
async function repeat(
  { unit, count, seconds }: { unit: string; count: number; seconds: number },
  sample: () => number | Promise<number>,
): Promise<StepResult> {
  const bench = new Bench({ ...REPEAT, time: seconds * 1000 }).add(unit, async () => ({
    overriddenDuration: await sample(),
  }));
  const [task] = await bench.run();
  const { result, runs } = task!;
  assert(result.state === "completed", "tinybench throws unless a task completes");
  return { unit, count: runs * count, ms: result.totalTime };
}
