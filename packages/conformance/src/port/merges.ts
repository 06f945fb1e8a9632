import assert from "node:assert/strict";
import type { Backend, Bucket, Op, View } from "@kvorum/backends";
import { createPrng, equalBytes, type Prng } from "@kvorum/base";
import type { ConformanceContext } from "../context.ts";
import { assertBytes } from "./assertions.ts";
import { FileNumbers } from "./file-numbers.ts";
import { noise, revisionKey } from "./model.ts";

/**
 * The phases of the workload. Each gives a number of commits and the kilobytes that each commit
 * puts, and ends with a reopen. The phases vary because an engine may rotate and merge after a
 * number of bytes, of commits or of files, and an open usually adds a file. Early records thus end
 * up in older files than their deletions.
 */
const PHASES: readonly (readonly [commits: number, kilobytes: number])[] = [
  [12, 500],
  [140, 500],
  ...Array.from({ length: 8 }, () => [4, 100] as const),
  [1_050, 2],
  [30, 500],
];
/** Once the store has this many records, a commit deletes about as many as it puts. */
const LIVE_RECORDS = 3_000;
/**
 * Every commit overwrites the record with this number, as a member overwrites its applied index.
 * Any two files therefore hold different values for that record.
 */
const IN_EACH_COMMIT = 3;
const BUCKETS_USED: readonly Bucket[] = ["key", "lease"];

/**
 * The maximum number of times that `PHASES` is repeated to make the engine's file numbers pass 10;
 * see `FileNumbers`. The limit is enough for files of up to 90 MB.
 */
const REPEATS_MAX = 9;
const DEFRAGMENTATIONS_MAX = 12;
/**
 * The maximum number of extra reopens while the store has files like 9.log and 10.log. These
 * reopens catch an engine that sorts file names as text, and so reads 10.log first.
 */
const ADDED_OPENS_MAX = 8;

export function testMerges(context: ConformanceContext): void {
  const name = "100 MB of puts and deletions, and 12 opens, lose and revive nothing";
  context.testSlow(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    const open = () => engine.open({ directory });
    const store = new ChurnedStore(context, { open, store: await open(), directory });
    for (const [commits, kilobytes] of PHASES) {
      // The view stays open only for the first third of the phase, because an open view may keep an
      // engine from merging or from reusing space.
      await store.keepView();
      for (let i = 1; i <= commits; i++) {
        await store.commit(kilobytes);
        if (i >= commits / 3) await store.checkKeptView();
      }
      await store.reopen();
    }
    // `FileNumbers` needs the store to reach file number 10, so the workload is repeated for an
    // engine whose files are large.
    for (let round = 0; round < REPEATS_MAX && store.numbers.takeIsRisingToTen(); round++) {
      for (const [commits, kilobytes] of PHASES) {
        for (let i = 0; i < commits; i++) await store.commit(kilobytes);
      }
    }
    // Some engines begin a new file only when they are defragmented.
    for (let round = 0; round < DEFRAGMENTATIONS_MAX; round++) {
      await store.defragment();
      await store.commit(2);
      if (!store.numbers.takeIsRisingToTen()) break;
    }
  });
}

interface OpenedStore {
  open(): Promise<Backend>;
  readonly store: Backend;
  readonly directory: string;
}

/**
 * Applies the workload to a store, and compares the store with the expected records after each
 * step.
 */
class ChurnedStore {
  readonly numbers: FileNumbers;
  readonly #context: ConformanceContext;
  readonly #open: OpenedStore["open"];
  readonly #churn: Churn;
  #store: Backend;
  #kept: { readonly view: View; readonly records: Records; readonly commits: number } | undefined;
  #hadNewFile = false;
  #addedOpens = 0;

  constructor(context: ConformanceContext, { open, store, directory }: OpenedStore) {
    this.numbers = new FileNumbers(directory);
    this.#context = context;
    this.#open = open;
    this.#churn = new Churn(createPrng(context.seed));
    this.#store = store;
  }

  async commit(kilobytes: number): Promise<void> {
    await this.#store.commit(this.#churn.nextCommit(kilobytes));
    this.#churn.checkSomeGets(this.#store);
    this.#context.noteProgress();
    // A wrong sort order shows only if the store is opened while it has both 9.log and 10.log. So
    // the store is reopened as soon as such a file appears, before a merge can remove the older
    // one. It is reopened after the next commit too, because the new file may be empty until then.
    const hasNewFile = this.numbers.look();
    const isDue = (hasNewFile || this.#hadNewFile) && this.numbers.hasMixedLengths;
    this.#hadNewFile = hasNewFile;
    if (isDue && this.#addedOpens++ < ADDED_OPENS_MAX) await this.reopen();
  }

  async keepView(): Promise<void> {
    const { records, commits } = this.#churn;
    this.#kept = { view: await this.#store.view(), records: new Map(records), commits };
  }

  /** If a view is being kept, checks that it still shows its old records, and closes it. */
  async checkKeptView(): Promise<void> {
    if (this.#kept === undefined) return;
    const { view, records, commits } = this.#kept;
    this.#kept = undefined;
    await assertView(view, records, `a view of ${this.#churn.commits - commits} commits ago`);
  }

  async reopen(): Promise<void> {
    const when = `after ${this.#churn.commits} commits`;
    await this.checkKeptView();
    await this.#check(`the store ${when}`);
    await this.#store.close();
    this.#store = await this.#open();
    await this.#check(`the store, reopened ${when},`);
  }

  async defragment(): Promise<void> {
    await this.#store.defragment(() => {});
    await this.#check("the store, defragmented at last,");
  }

  async #check(what: string): Promise<void> {
    await assertView(await this.#store.view(), this.#churn.records, what);
  }
}

/** Maps a record's number to the seed and the length of its current value. */
type Records = Map<number, { readonly seed: number; readonly bytes: number }>;

/**
 * Generates commits like a member's. A revision is put once and deleted later; a lease may also be
 * overwritten.
 */
class Churn {
  readonly records: Records = new Map();
  commits = 0;
  readonly #prng: Prng;
  readonly #live: number[] = [];
  #next = IN_EACH_COMMIT + 1;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  nextCommit(kilobytes: number): Op[] {
    const prng = this.#prng;
    const live = this.#live;
    const ops: Op[] = [];
    const put = (number: number): void => {
      const record = { seed: prng.below(2 ** 31), bytes: prng.below(4_000) };
      this.records.set(number, record);
      ops.push({ ...locationOf(number), value: noise(record.bytes, record.seed) });
    };
    for (let i = 0; i < kilobytes / 2; i++) {
      const at = prng.below(Math.max(1, live.length));
      const old = live[at];
      // The oldest records are never changed, so every merge must carry them along.
      const mayChange = old !== undefined && old > LIVE_RECORDS / 20;
      if (mayChange && locationOf(old).bucket === "lease" && prng.below(2) === 0) {
        put(old);
        continue;
      }
      if (mayChange && (live.length > LIVE_RECORDS || prng.below(8) === 0)) {
        live.splice(at, 1);
        this.records.delete(old);
        ops.push({ ...locationOf(old), value: undefined });
      }
      live.push(this.#next);
      put(this.#next++);
    }
    put(IN_EACH_COMMIT);
    this.commits++;
    return ops;
  }

  checkSomeGets(store: Backend): void {
    for (let i = 0; i < 10; i++) {
      const number =
        i % 2 ? this.#prng.below(this.#next) : this.#live[this.#prng.below(this.#live.length)]!;
      const { bucket, key } = locationOf(number);
      const [found, record] = [store.get(bucket, key), this.records.get(number)];
      const what = `after ${this.commits} commits, record ${number}`;
      if (record !== undefined) assertBytes(found, noise(record.bytes, record.seed), what);
      else assert.ok(found === undefined, `${what} was deleted, but get finds it`);
    }
  }
}

function locationOf(number: number): { readonly bucket: Bucket; readonly key: Buffer } {
  return { bucket: BUCKETS_USED[number % 4 === 3 ? 1 : 0]!, key: revisionKey(number, 0) };
}

/** Asserts that the view has exactly these records, and closes it. */
async function assertView(view: View, records: Records, what: string): Promise<void> {
  const missing = new Set(records.keys());
  for (const bucket of BUCKETS_USED) {
    for await (const { keys, values } of view.scan(bucket)) {
      for (const [i, key] of keys.entries()) {
        const number = Buffer.from(key).readUInt32BE(4);
        const record = records.get(number);
        assert.ok(record !== undefined, `${what} has record ${number}, which was deleted`);
        assert.ok(missing.delete(number), `${what} has record ${number} twice`);
        const isSame = equalBytes(values[i]!, noise(record.bytes, record.seed));
        assert.ok(isSame, `${what} has another value of record ${number} than was last put`);
      }
    }
  }
  await view.close();
  assert.ok(missing.size === 0, `${what} lacks ${missing.size} of ${records.size} records`);
}
