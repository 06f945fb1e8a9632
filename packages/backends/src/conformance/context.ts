import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bytesToLatin1, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { loadEngine } from "../load-engine.js";
import {
  type Backend,
  BUCKETS,
  type Bucket,
  type Engine,
  type ScanRange,
  type View,
} from "../port.js";
import { Scratch } from "./process/scratch.js";

/** Something that a member relies on: one line of a verdict, decided by one or more checks. */
export interface Rule {
  readonly id: string;
  /** What holds if the rule is passed. */
  readonly text: string;
  /** What usually breaks it. */
  readonly likelyCause: string;
  /** If it fails, no other rule is checked: that would be unsafe, or only repeat the failure. */
  readonly isPrecondition?: boolean;
  /** Registers the rule's checks. */
  define(context: ConformanceContext): void;
}

export interface Check {
  readonly name: string;
  /** It starts processes or mounts file systems, and takes many seconds. */
  readonly isSlow: boolean;
  /** @throws Skipped; anything else is a failure */
  run(): Promise<void>;
}

/** Ends a check that has proved nothing. Its message is the reason. */
export class Skipped extends Error {
  /** The check applies to the engine, so a verdict without it is incomplete. */
  readonly isGap: boolean;

  constructor(reason: string, { isGap }: { readonly isGap: boolean }) {
    super(reason);
    this.isGap = isGap;
  }
}

/** A failure whose cause is known better than by its rule's `likelyCause`. */
export class Violation extends Error {
  readonly likelyCause: string;

  constructor(seen: string, { likelyCause }: { readonly likelyCause: string }) {
    super(seen);
    this.likelyCause = likelyCause;
  }
}

export interface ContextOptions {
  readonly engine: string | Engine;
  readonly seed: number;
  /** A directory that the caller cleans up, however this process ends. Default: temporary ones. */
  readonly scratch?: string;
  /** Called between the steps of a long check, so that it is not taken for a hang. */
  readonly onProgress?: () => void;
  /** Receives what `note` is given. */
  readonly onNote?: (note: string) => void;
}

/** The given seed, or else KVORUM_SEED, or else a random one. */
export function seedOf(given: number | undefined): number {
  const seed = given ?? Number(process.env.KVORUM_SEED);
  return Number.isSafeInteger(seed) ? seed : Math.floor(Math.random() * 2 ** 31);
}

/** @param directory does not exist yet; the check may also use paths that begin with it */
type Body = (engine: Engine, directory: string) => Promise<void>;

/** How long a failed check waits for its stores to close; a broken engine may never close them. */
const CLOSE_AFTER_FAILURE_MS = 5_000;

/** What the checks share: the engine, the seed, directories, and how to register a check. */
export class ConformanceContext {
  readonly seed: number;
  readonly #options: ContextOptions;
  #registered: { readonly name: string; readonly isSlow: boolean; readonly body: Body }[] = [];
  #stopReason: string | undefined;

  constructor(options: ContextOptions) {
    this.#options = options;
    this.seed = options.seed;
  }

  /** Why no further check may run, if that is so. */
  get stopReason(): string | undefined {
    return this.#stopReason;
  }

  engine(): Promise<Engine> {
    const { engine } = this.#options;
    return typeof engine === "string" ? loadEngine(engine) : Promise.resolve(engine);
  }

  get isLoadable(): boolean {
    return typeof this.#options.engine === "string";
  }

  /** What a child process can load. Skips the running check if there is no such thing. */
  loadable(): string {
    const { engine } = this.#options;
    return typeof engine === "string"
      ? engine
      : this.cannotCheck("the engine was given as an object");
  }

  checksOf(rule: Rule): Check[] {
    this.#registered = [];
    rule.define(this);
    return this.#registered.map(({ name, isSlow, body }) => ({
      name,
      isSlow,
      run: async () => {
        if (this.#stopReason !== undefined) this.cannotCheck(this.#stopReason);
        try {
          await this.#runInDirectory(body, { isSlow });
        } catch (error) {
          if (rule.isPrecondition) this.#stopReason ??= `the rule "${rule.id}" failed`;
          throw error;
        }
      },
    }));
  }

  /** Registers a check that gets the engine and a directory, which is removed afterwards. */
  test(name: string, body: Body): void {
    this.#registered.push({ name, isSlow: false, body });
  }

  /** Like `test`, for a check that starts processes or mounts file systems. */
  testSlow(name: string, body: Body): void {
    this.#registered.push({ name, isSlow: true, body });
  }

  /** Registers a check that gets a new, open store. */
  testStore(name: string, body: (store: Backend, directory: string) => Promise<void>): void {
    this.test(name, async (engine, directory) => body(await engine.open({ directory }), directory));
  }

  noteProgress(): void {
    this.#options.onProgress?.();
  }

  /** Records a weakness that fails no rule, because a member's data is safe with it. */
  note(text: string): void {
    this.#options.onNote?.(text);
  }

  /** Ends the running check, because there is nothing that it could prove about this engine. */
  skip(reason: string): never {
    throw new Skipped(reason, { isGap: false });
  }

  /** Ends the running check, which applies to this engine, because something is missing for it. */
  cannotCheck(reason: string): never {
    throw new Skipped(reason, { isGap: true });
  }

  skipUnlessPersistent(engine: Engine): void {
    if (!engine.capabilities.persistent) this.skip("the engine is not persistent");
  }

  async #runInDirectory(body: Body, { isSlow }: { readonly isSlow: boolean }): Promise<void> {
    const engine = await this.engine();
    const { scratch: given } = this.#options;
    const scratch = isSlow && given === undefined ? await Scratch.create(tmpdir()) : undefined;
    const parent = await mkdtemp(join(scratch?.path ?? given ?? tmpdir(), "kvorum-conformance-"));
    const stores = new Map<string, Backend>();
    const closeAll = () => Promise.all([...stores.values()].map(async (store) => store.close()));
    try {
      await body(this.#guarded(engine, stores), join(parent, "store"));
      await closeAll();
    } catch (error) {
      // The first error is the one to report.
      let timer: Timer | undefined;
      await new Promise((resolve) => {
        timer = nodeClock.after(CLOSE_AFTER_FAILURE_MS, () => resolve(undefined));
        closeAll().then(resolve, resolve);
      });
      timer?.clear();
      throw error;
    } finally {
      await (scratch?.remove() ?? rm(parent, { recursive: true, force: true, maxRetries: 3 }));
    }
  }

  /**
   * The engine as a check gets it. A new store that has records may be somebody's database, which
   * the engine opens whatever the directory is, so nothing more is written after that.
   * @param stores receives the latest store of each directory
   */
  #guarded(engine: Engine, stores: Map<string, Backend>): Engine {
    const open: Engine["open"] = async (options) => {
      const isNew = !stores.has(options.directory) && !existsSync(options.directory);
      const store = await engine.open(options);
      stores.set(options.directory, store);
      const bucket = isNew ? await firstBucketWithRecords(store) : undefined;
      if (bucket === undefined) return store;
      this.#stopReason = "a new store was not empty, so nothing more was written";
      assert.fail(`a new store already has records in bucket "${bucket}"; it was left untouched`);
    };
    return Object.create(engine, { open: { value: open } });
  }
}

async function firstBucketWithRecords(store: Backend): Promise<Bucket | undefined> {
  const view = await store.view();
  try {
    for (const bucket of BUCKETS) {
      for await (const { keys } of view.scan(bucket)) if (keys.length > 0) return bucket;
    }
    return undefined;
  } finally {
    await view.close();
  }
}

/** All records of a range, as text, one character a byte. */
export async function collect(
  view: View,
  bucket: Bucket,
  range?: ScanRange,
): Promise<[key: string, value: string][]> {
  const records: [string, string][] = [];
  for await (const { keys, values } of view.scan(bucket, range)) {
    for (let i = 0; i < keys.length; i++)
      records.push([bytesToLatin1(keys[i]!), bytesToLatin1(values[i]!)]);
  }
  return records;
}

/** As `collect`, on a view of its own. */
export async function collectNow(
  store: Backend,
  bucket: Bucket,
  range?: ScanRange,
): Promise<[key: string, value: string][]> {
  const view = await store.view();
  try {
    return await collect(view, bucket, range);
  } finally {
    await view.close();
  }
}
