import { readdirSync, readlinkSync, realpathSync } from "node:fs";
import { dirname } from "node:path";
import type { Backend, Engine } from "@kvorum/backends";
import { pause, systemCode } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type ConformanceContext, collectNow, Violation } from "../context.ts";
import { generation, noise, revisionKey } from "./model.ts";

/**
 * How often an operation is repeated between two counts of the descriptors. It leaks if the count
 * grows by at least half this number.
 */
const REPEATS = 4;
/**
 * How many rounds in a row must show growth. A cache or a pool stops growing, but a leak doesn't.
 */
const ROUNDS = 3;
/** An engine may close a file a little later, in the background. */
const SETTLE_MS = 1_000;
const POLL_MS = 50;
/**
 * The descriptor of a rotated file shows as a leak only once the file is removed. An engine gets
 * this long to merge and remove its files in the background.
 */
const MERGE_MS = 2_000;
const ROTATIONS = "commits of 4 MB, after which an engine may rotate its files";

interface Subject {
  readonly engine: Engine;
  readonly directory: string;
  store: Backend;
}

const USES: Readonly<Record<string, (subject: Subject, turn: number) => Promise<unknown>>> = {
  gets: async ({ store }, turn) => store.get("key", revisionKey(turn, 0)),
  commits: ({ store }, turn) => store.commit(generation(turn, 10)),
  views: async ({ store }) => (await store.view()).close(),
  scans: ({ store }) => collectNow(store, "key", { end: revisionKey(20, 0) }),
  async "scans that are left early"({ store }) {
    const view = await store.view();
    for await (const _ of view.scan("key")) break;
    await view.close();
  },
  async "views that are closed during a scan"({ store }) {
    const view = await store.view();
    await view.scan("key")[Symbol.asyncIterator]().next();
    await view.close();
  },
  async [ROTATIONS]({ store }, turn) {
    for (let i = 0; i < 4; i++) {
      await store.commit([
        { bucket: "lease", key: Buffer.of(1), value: noise(1_100_000, turn + i) },
      ]);
    }
  },
  async defragmentations({ store }, turn) {
    await store.commit(generation(turn, 10));
    await store.defragment(() => {});
  },
  async "closes and opens"(subject) {
    await subject.store.close();
    subject.store = await subject.engine.open({ directory: subject.directory });
  },
};

export function testDescriptors(context: ConformanceContext): void {
  context.testSlow("no use of a store leaks file descriptors", async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    if (process.platform !== "linux") context.cannotCheck("this needs Linux, to list descriptors");
    const subject: Subject = { engine, directory, store: await engine.open({ directory }) };
    // These are more records than fit in one batch of a scan.
    await subject.store.commit(generation(0, 10_000));
    const parent = realpathSync(dirname(directory));
    // Node closes a leaked FileHandle during garbage collection, and emits a warning. Each such
    // warning is counted as an open descriptor, so that the leak still shows.
    let collected = 0;
    const onWarning = ({ message }: Error) => {
      if (/^Closing file descriptor \d+ on garbage collection/.test(message)) collected++;
    };
    process.on("warning", onWarning);
    try {
      let turn = 0;
      const before = surplusDescriptors(parent).filter((path) => !path.startsWith(parent));
      for (const [what, use] of Object.entries(USES)) {
        const leaked = await leakOf(
          () => use(subject, ++turn),
          () => surplusDescriptors(parent).length + collected,
          what === ROTATIONS ? MERGE_MS : 0,
        );
        context.noteProgress();
        if (leaked === undefined) continue;
        const added = surplusDescriptors(parent).filter((path) => !before.includes(path));
        const open = added.at(-1)?.replace(`${parent}/`, "") ?? "closed by garbage collection";
        throw new Violation(
          `${ROUNDS * REPEATS} ${what} left ${leaked} descriptors open (${open})`,
          {
            likelyCause:
              "a file, cursor or snapshot is not closed, so a member would end with EMFILE",
          },
        );
      }
    } finally {
      process.off("warning", onWarning);
    }
  });
}

/**
 * Repeats `use`.
 * @param delayMs how long a leak may take to show
 * @returns how many descriptors it leaked; undefined if their number stopped growing
 */
async function leakOf(use: () => Promise<unknown>, count: () => number, delayMs: number) {
  const first = count();
  for (let round = 0; round < ROUNDS; round++) {
    const limit = count() + REPEATS / 2;
    for (let i = 0; i < REPEATS; i++) await use();
    if (delayMs > 0 && count() < limit) await pause(nodeClock, delayMs);
    // Only the last round waits for files to close in the background. The other rounds don't,
    // because during a wait the garbage collector may close leaked descriptors and so hide the
    // leak.
    const patienceMs = round === ROUNDS - 1 ? SETTLE_MS : 0;
    for (let waitedMs = 0; count() >= limit && waitedMs < patienceMs; waitedMs += POLL_MS) {
      await pause(nodeClock, POLL_MS);
    }
    if (count() < limit) return undefined;
  }
  return count() - first;
}

/**
 * Lists the paths of this process's descriptors. The first descriptor of each existing file in
 * `directory` is left out, because a growing store may rightly open more files.
 */
function surplusDescriptors(directory: string): string[] {
  const seen = new Set<string>();
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    let path: string;
    try {
      path = readlinkSync(`/proc/self/fd/${fd}`);
    } catch (error) {
      if (systemCode(error) !== "ENOENT") throw error;
      return [];
    }
    const isOwn = path.startsWith(directory) && !path.endsWith(" (deleted)") && !seen.has(path);
    seen.add(path);
    return isOwn ? [] : path;
  });
}
