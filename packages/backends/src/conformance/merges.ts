import assert from "node:assert/strict";
import { createPrng, equalBytes, type Prng } from "@kvorum/base";
import type { Backend, Bucket, Op, View } from "../port.js";
import { assertBytes } from "./assertions.js";
import type { ConformanceContext } from "./context.js";
import { FileNumbers } from "./file-numbers.js";
import { noise, revisionKey } from "./model.js";

/**
 * The commits between two opens, and the kilobytes that each puts. Engines rotate and merge after a
 * number of bytes, of commits or of files; an open usually adds a file. The first records end up in
 * older files than their deletions.
 */
const LIVES: readonly (readonly [commits: number, kilobytes: number])[] = [
  [12, 500],
  [140, 500],
  ...Array.from({ length: 8 }, () => [4, 100] as const),
  [1_050, 2],
  [30, 500],
];
/** Beyond this, a commit deletes about as many records as it puts. */
const LIVE_RECORDS = 3_000;
/** Like the applied index, this record is always overwritten, so any two files disagree on it. */
const IN_EACH_COMMIT = 3;
const BUCKETS_USED: readonly Bucket[] = ["key", "lease"];

/** `LIVES` is repeated at most so often, which takes files of up to 90 MB past ten. */
const REPEATS_MAX = 9;
const DEFRAGMENTATIONS_MAX = 12;
/** The most opens that are added because the store has files like 9.log and 10.log. */
const ADDED_OPENS_MAX = 8;

export function testMerges(context: ConformanceContext): void {
  const name = "100 MB of puts and deletions, and 12 opens, lose and revive nothing";
  context.testSlow(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    const open = () => engine.open({ directory });
    const store = new ChurnedStore(context, { open, store: await open(), directory });
    for (const [commits, kilobytes] of LIVES) {
      // Only at first: an open view may keep an engine from merging or from reusing space.
      await store.keepView();
      for (let i = 1; i <= commits; i++) {
        await store.commit(kilobytes);
        if (i >= commits / 3) await store.checkKeptView();
      }
      await store.reopen();
    }
    // An engine with large files needs more commits to rotate past ten of them.
    for (let round = 0; round < REPEATS_MAX && store.numbers.takeIsRisingToTen(); round++) {
      for (const [commits, kilobytes] of LIVES) {
        for (let i = 0; i < commits; i++) await store.commit(kilobytes);
      }
    }
    // Another engine begins a new file only when it is defragmented.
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

/** A store under churn, which is compared with what it must hold after each step. */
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
    // A new file may be empty until the next commit, and a merge may soon remove the one before it.
    const hasNewFile = this.numbers.look();
    const isDue = (hasNewFile || this.#hadNewFile) && this.numbers.hasMixedLengths;
    this.#hadNewFile = hasNewFile;
    if (isDue && this.#addedOpens++ < ADDED_OPENS_MAX) await this.reopen();
  }

  async keepView(): Promise<void> {
    const { records, commits } = this.#churn;
    this.#kept = { view: await this.#store.view(), records: new Map(records), commits };
  }

  /** Closes the kept view, if there is one. */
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

/** The version and size of each value, by its record's number. */
type Records = Map<number, { readonly seed: number; readonly bytes: number }>;

/** Like a member: revisions are put once and deleted later, and leases are also overwritten. */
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
      // The first records of all are never touched, so that a merge must carry them along.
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

/** Closes the view. */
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
