import { createPrng } from "@kvorum/base";
import type { Engine } from "../../port.js";
import { withoutNumbers } from "../assertions.js";
import { type ConformanceContext, Violation } from "../context.js";
import type { Loss } from "./crash-images.js";
import { SHORT_HISTORY, STEPS_AFTER_ERROR } from "./history.js";
import { type Call, pathOf, SYNC_CALLS } from "./strace.js";
import { TracedWriter, testTraced } from "./traced-writer.js";

/** Each takes a process. */
const TRIALS_MAX = 8;

const IS_SYNC = new RegExp(`^(${SYNC_CALLS})$`);
const IGNORED =
  "the error of a sync is ignored, or the sync is retried. Linux drops the pages that it could " +
  "not write, so a second sync succeeds without them: throw the error";

/** One of the syncs that the engine makes. */
interface Target {
  readonly name: string;
  readonly number: number;
  /** The same for all syncs that have the same purpose. */
  readonly kind: string;
  readonly step: number;
}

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

/** Finds the engine's kinds of sync, and for each a call that strace can single out. */
async function rehearse(context: ConformanceContext, engine: Engine, directory: string) {
  const writer = new TracedWriter(context, engine, directory);
  const counts = new Map<string, number>();
  const highest = new Map<string, number>();
  const targets = new Map<string, Target>();
  const stepsOf = new Map<string, Set<number>>();
  const onResult = (call: Call): void => {
    const { name, thread } = call;
    if (!IS_SYNC.test(name)) return;
    const number = (counts.get(`${thread} ${name}`) ?? 0) + 1;
    counts.set(`${thread} ${name}`, number);
    // If another thread has reached this number before, its call would fail instead.
    const isFirst = number > (highest.get(name) ?? 0);
    if (isFirst) highest.set(name, number);
    const kind = kindOf(writer, call);
    if (kind === undefined) return;
    const step = writer.step.number;
    stepsOf.set(kind, (stepsOf.get(kind) ?? new Set()).add(step));
    if (isFirst && !targets.has(kind)) targets.set(kind, { name, number, kind, step });
  };
  await writer.run({ steps: SHORT_HISTORY, onResult });
  const commits = SHORT_HISTORY.filter((step) => typeof step === "object").length;
  const ofEachCommit = [...stepsOf].filter(([, { size }]) => size >= commits).map(([kind]) => kind);
  const prng = createPrng(context.seed);
  // A member opens its store seldom, so those syncs come last.
  const rankOf = ({ kind }: Target) =>
    ofEachCommit.includes(kind) ? 0 : (kind.includes("open") ? 2 : 1) + prng.float();
  const ranked = [...targets.values()].map((target) => ({ target, rank: rankOf(target) }));
  ranked.sort((left, right) => left.rank - right.rank);
  return { targets: ranked.slice(0, TRIALS_MAX).map(({ target }) => target), ofEachCommit };
}

/**
 * A sync that each commit makes must fail its commit. Another one may be of a checkpoint or a merge
 * that the engine can give up, so only its consequences are judged.
 * @returns whether a sync failed; a thread in the background may not get as far as it did before
 */
async function failSync(writer: TracedWriter, target: Target, ofEachCommit: readonly string[]) {
  let failed: { text: string; loss: Loss; isOfCommit: boolean } | undefined;
  const check = async (loss: Loss, crash: string, likelyCause: string): Promise<void> => {
    const wrong = await writer.crash(loss);
    if (wrong === undefined) return;
    throw new Violation(`${failed!.text}. After ${crash}:\n${wrong}`, { likelyCause });
  };
  await writer.run({
    steps: SHORT_HISTORY.slice(0, target.step + STEPS_AFTER_ERROR),
    fails: target,
    onResult(call, { isInjected }) {
      if (!isInjected || failed !== undefined) return;
      const path = pathOf(call.args[0]!);
      const file = path === undefined ? "a memory map" : writer.model.nameOf(path);
      failed = {
        text: `${call.name} of ${file} failed with EIO during ${writer.step.name}`,
        loss: writer.model.find(path)?.entries ? "names" : "dropped",
        isOfCommit: !writer.step.isDone && ofEachCommit.includes(kindOf(writer, call) ?? ""),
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

/** Undefined for a sync outside the store. */
function kindOf({ model, step }: TracedWriter, { name, args }: Call): string | undefined {
  const path = name === "msync" ? model.directory : pathOf(args[0]!);
  if (path === undefined || !model.isInside(path)) return undefined;
  return `${step.name}: ${name} of ${withoutNumbers(model.nameOf(path))}`;
}
