import { type ConformanceContext, Violation } from "../../context.ts";
import type { Step } from "../crash/round.ts";
import type { Loss } from "./crash-images.ts";
import { NAME_CALLS, SYNC_CALLS } from "./strace.ts";
import { type TracedRun, TracedWriter, testTraced, UNSEEN } from "./traced-writer.ts";
import { KEPT, repeated, replacing, WORKLOAD } from "./workload.ts";

const ONE_PUT: Step = { puts: 0, valueBytes: 0, setsIndex: true };

/** More than 1,024 tiny commits, of the kinds for which an engine might skip the sync. */
const MANY_COMMITS: readonly Step[] = [
  ...repeated(260, replacing(1), { puts: 0, valueBytes: 0, deletes: true }, ONE_PUT, ONE_PUT),
  "keep a view",
  { ...replacing(1), times: 30 },
  "keep defragmenting",
  ...repeated(10, KEPT),
];

/**
 * Checks that each commit is synced before it is acknowledged, and that the store survives the loss
 * of all unsynced data at any moment.
 */
export function testSyncs(context: ConformanceContext): void {
  testTraced(context, "a trace shows a sync for each commit", async (engine, directory) => {
    const writer = new TracedWriter(context, engine, directory);
    await writer.run({ steps: MANY_COMMITS, onReport: syncWatcher(context, writer) });
  });

  testTraced(context, "a trace shows that all needed data is synced", async (engine, directory) => {
    const writer = new TracedWriter(context, engine, directory);
    await cutPower(context, writer, {
      onReport: syncWatcher(context, writer),
      losses: () => ["data"],
      control: "nothing",
      likelyCause:
        "a file is not synced before a commit is acknowledged, or before it is renamed, listed " +
        "in another file, or replaces older ones",
    });
  });
}

/** Checks that the store survives the loss of all unsynced directory changes at any moment. */
export function testDirectorySync(context: ConformanceContext): void {
  testTraced(context, "a trace shows that all needed names are synced", (engine, directory) => {
    const writer = new TracedWriter(context, engine, directory);
    return cutPower(context, writer, {
      // Journaling file systems keep a directory's changes in order, and LevelDB relies on that in
      // the middle of an operation. So "new names", which keeps a removal but loses an earlier new
      // name, is tried only after a step has ended.
      losses: () => (writer.step.isDone ? ["names", "new names"] : ["names"]),
      control: "data",
      likelyCause:
        "the directory is not synced after that file is created, renamed or removed. If a " +
        "library does that, sync the directory yourself before `write` or `compact` resolves",
    });
  });
}

/** Says which power cuts `cutPower` simulates. */
interface Cuts extends Pick<TracedRun, "onReport"> {
  /** The kinds of loss to simulate now, while the writer is paused. */
  losses(): readonly Loss[];
  /** A milder loss. If the store doesn't survive that either, another rule reports the fault. */
  readonly control: Loss;
  readonly likelyCause: string;
}

/**
 * Simulates power cuts throughout the workload, and opens what each would leave. An unsynced file
 * alone is no failure, because the store may not need it yet.
 */
async function cutPower(context: ConformanceContext, writer: TracedWriter, cuts: Cuts) {
  const { images, model } = writer;
  const onStop = async (): Promise<void> => {
    const crashPoint = crashPointOf(writer);
    if (crashPoint === undefined) return;
    for (const loss of cuts.losses()) {
      const known = images.differences(cuts.control);
      const lost = images.differences(loss).filter((text) => !known.includes(text));
      if (!writer.isNew(lost.map((text) => `${loss}: ${crashPoint}: ${text}`))) continue;
      const wrong = await writer.crash(loss);
      if (wrong === undefined) continue;
      if ((await writer.crash(cuts.control)) !== undefined) {
        const rule = cuts.control === "data" ? "syncs" : "merge-kill";
        context.cannotCheck(`the store fails a milder crash already; see the rule "${rule}"`);
      }
      const what = `after a power cut ${writer.moment}, ${lost.slice(0, 4).join(", ")}`;
      throw new Violation(`${what}, and then:\n${wrong}`, cuts);
    }
  };
  await writer.run({ ...cuts, steps: WORKLOAD, stopsAfter: `${NAME_CALLS}|${SYNC_CALLS}`, onStop });
  if (model.writtenAt === 0 && model.syncedWriteAt === 0) context.cannotCheck(UNSEEN);
  writer.requireExplained();
}

/**
 * Names the point at which the writer is paused, if it is worth a simulated power cut; otherwise
 * returns undefined. The end of a step, a rename, a removal, a truncation and a sync are worth one,
 * because the store may then rely on something that is not durable yet.
 */
function crashPointOf({ step, change }: TracedWriter): string | undefined {
  // Before its first commit, a store has nothing to lose.
  if (step.number === 0) return undefined;
  if (step.isDone) return step.name;
  if (/^(rename|unlink|f?truncate)/.test(change)) return change;
  return change.startsWith("sync") ? "sync" : undefined;
}

/**
 * Returns a listener that checks each acknowledged commit: the engine must have written something,
 * and synced it, while the commit was in flight. Otherwise the commit can't be durable.
 */
function syncWatcher(
  context: ConformanceContext,
  { model }: TracedWriter,
): NonNullable<TracedRun["onReport"]> {
  const begunAt: number[] = [];
  let count = 0;
  return ({ kind }) => {
    if (kind === "committing") begunAt.push(model.now);
    if (kind !== "acknowledged") return;
    const since = begunAt[count++]!;
    if (model.syncedWriteAt > since) return;
    // If even the first commit shows no write, the engine may use io_uring or a memory map.
    if (count === 1 && model.writtenAt < since) context.cannotCheck(UNSEEN);
    const seen = model.writtenAt < since ? "nothing was written" : "no write of it was synced";
    throw new Violation(`commit ${count} was acknowledged, though ${seen}`, {
      likelyCause:
        "the sync is left out for some commits, is not awaited, precedes the write, or is of " +
        "another file",
    });
  };
}
