import type { Engine } from "@kvorum/backends";
import { createPrng } from "@kvorum/base";
import { type ConformanceContext, Violation } from "../../context.ts";
import { withoutNumbers } from "../assertions.ts";
import type { Loss } from "./crash-images.ts";
import { type Call, pathOf, SYNC_CALLS } from "./strace.ts";
import { TracedWriter, testTraced } from "./traced-writer.ts";
import { SHORT_WORKLOAD, STEPS_AFTER_ERROR } from "./workload.ts";

/** Each trial starts a process, so their number is limited. */
const TRIALS_MAX = 8;

const IS_SYNC = new RegExp(`^(${SYNC_CALLS})$`);
const IGNORED =
  "the error of a sync is ignored, or the sync is retried. Linux drops the pages that it could " +
  "not write, so a second sync succeeds without them: throw the error";

/**
 * The sync that fails in one trial. `name` is the system call, and `number` says which of a
 * thread's calls to it fails, counting from 1.
 */
interface Target {
  readonly name: string;
  readonly number: number;
  /** Identifies the sync's purpose: the step, the call, and the file's name without its numbers. */
  readonly kind: string;
  readonly step: number;
}

/** Makes one sync of each kind fail with EIO, and checks that no acknowledged commit is lost. */
export function testFailedSync(context: ConformanceContext): void {
  testTraced(context, "a trace with a failed sync: no commit is lost", async (engine, path) => {
    const { targets, ofEachCommit } = await rehearse(context, engine, path);
    const failed: TracedWriter[] = [];
    for (const [i, target] of targets.entries()) {
      const writer = new TracedWriter(context, engine, `${path}-${i}`);
      if (await failSync(writer, target, ofEachCommit)) failed.push(writer);
    }
    if (failed.length === 0) context.cannotCheck("the engine makes no fsync, fdatasync or msync");
    for (const writer of failed) writer.requireExplained();
  });
}

/**
 * Runs the workload without failures, to learn which kinds of sync the engine makes.
 * @returns `targets`, one call of each kind that strace can make fail, and `ofEachCommit`, how
 *   many syncs of a kind every commit makes
 */
async function rehearse(context: ConformanceContext, engine: Engine, directory: string) {
  const writer = new TracedWriter(context, engine, directory);
  const counts = new Map<string, number>();
  const highest = new Map<string, number>();
  const targets = new Map<string, Target>();
  /** For each kind, the step of each of its calls. */
  const stepsOf = new Map<string, number[]>();
  const onResult = (call: Call): void => {
    const { name, thread } = call;
    if (!IS_SYNC.test(name)) return;
    const number = (counts.get(`${thread} ${name}`) ?? 0) + 1;
    counts.set(`${thread} ${name}`, number);
    // strace counts calls per thread. If another thread has reached this number earlier, that
    // thread's call would fail instead of this one.
    const isFirst = number > (highest.get(name) ?? 0);
    if (isFirst) highest.set(name, number);
    const kind = kindOf(writer, call);
    if (kind === undefined) return;
    const step = writer.step.number;
    stepsOf.getOrInsert(kind, []).push(step);
    if (isFirst && !targets.has(kind)) targets.set(kind, { name, number, kind, step });
  };
  await writer.run({ steps: SHORT_WORKLOAD, onResult });
  const commits = SHORT_WORKLOAD.filter((step) => typeof step === "object").length;
  const ofEachCommit = new Map<string, number>();
  for (const [kind, steps] of stepsOf) {
    const calls = [...Map.groupBy(steps, (step) => step).values()].map(({ length }) => length);
    if (calls.length >= commits) ofEachCommit.set(kind, Math.min(...calls));
  }
  const prng = createPrng(context.seed);
  // The kinds of sync that occur in every commit are tried first. A member seldom opens its store,
  // so the syncs of an open come last.
  const rankOf = ({ kind }: Target) =>
    ofEachCommit.has(kind) ? 0 : (kind.includes("open") ? 2 : 1) + prng.float();
  const ranked = [...targets.values()].map((target) => ({ target, rank: rankOf(target) }));
  ranked.sort((left, right) => left.rank - right.rank);
  return { targets: ranked.slice(0, TRIALS_MAX).map(({ target }) => target), ofEachCommit };
}

/**
 * Runs the workload, and makes the target sync fail. If every commit makes this sync, the commit
 * must fail too. Any other, also a further one of the same file, may belong to a checkpoint or a
 * merge that the engine can abandon, so the check only requires that no acknowledged commit is lost.
 * @returns whether a sync failed. None does if a background thread makes fewer syncs than it did in
 *   `rehearse`.
 */
async function failSync(
  writer: TracedWriter,
  target: Target,
  ofEachCommit: ReadonlyMap<string, number>,
) {
  /** The syncs so far, by step and kind. */
  const counts = new Map<string, number>();
  let failed: { text: string; loss: Loss; isOfCommit: boolean } | undefined;
  const check = async (loss: Loss, crash: string, likelyCause: string): Promise<void> => {
    const wrong = await writer.crash(loss);
    if (wrong === undefined) return;
    throw new Violation(`${failed!.text}. After ${crash}:\n${wrong}`, { likelyCause });
  };
  await writer.run({
    steps: SHORT_WORKLOAD.slice(0, target.step + STEPS_AFTER_ERROR),
    fails: target,
    onResult(call, { isInjected }) {
      if (!IS_SYNC.test(call.name) || failed !== undefined) return;
      const kind = kindOf(writer, call) ?? "";
      const count = (counts.get(`${writer.step.number} ${kind}`) ?? 0) + 1;
      counts.set(`${writer.step.number} ${kind}`, count);
      if (!isInjected) return;
      const path = pathOf(call.args[0]!);
      const file = path === undefined ? "a memory map" : writer.model.nameOf(path);
      failed = {
        text: `${call.name} of ${file} failed with EIO during ${writer.step.name}`,
        loss: writer.model.find(path)?.entries ? "names" : "dropped",
        isOfCommit: !writer.step.isDone && count <= (ofEachCommit.get(kind) ?? 0),
      };
    },
    onReport({ kind }) {
      if (kind !== "acknowledged" || !failed?.isOfCommit) return;
      throw new Violation(`${failed.text}, and it was acknowledged`, { likelyCause: IGNORED });
    },
    async onStop() {
      if (failed === undefined || writer.images.differences(failed.loss).length === 0) return;
      await check(failed.loss, `a power cut ${writer.moment}`, IGNORED);
    },
  });
  if (failed === undefined) return false;
  await check(
    "nothing",
    "a restart",
    "the cleanup after the error removes too much, or too little",
  );
  return true;
}

/** The `Target.kind` of a sync call; undefined for a sync outside the store. */
function kindOf({ model, step }: TracedWriter, { name, args }: Call): string | undefined {
  const path = name === "msync" ? model.directory : pathOf(args[0]!);
  if (path === undefined || !model.isInside(path)) return undefined;
  return `${step.name}: ${name} of ${withoutNumbers(model.nameOf(path))}`;
}
