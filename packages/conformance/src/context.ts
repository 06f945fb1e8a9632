import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Backend,
  BUCKETS,
  type Bucket,
  type Engine,
  loadEngine,
  type ScanRange,
  type View,
} from "@kvorum/backends";
import { bytesToLatin1, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Scratch } from "./process/scratch.ts";

/**
 * A property of an engine that a member relies on. One or more checks decide each rule, and the
 * verdict has a line for it.
 */
export interface Rule {
  readonly id: string;
  /** States the property, for the verdict. */
  readonly text: string;
  /**
   * The likely cause that a failure's message names, unless the check throws a `Violation`, which
   * has its own.
   */
  readonly likelyCause: string;
  /**
   * If this rule fails, no others are checked. They would be unsafe, or only repeat the failure.
   */
  readonly isPrecondition?: boolean;
  /** Registers the rule's checks. */
  define(context: ConformanceContext): void;
}

export interface Check {
  readonly name: string;
  /** Whether the check starts processes or mounts file systems, and so takes many seconds. */
  readonly isSlow: boolean;
  /** @throws Skipped if the check proved nothing. Any other error means that it failed. */
  run(): Promise<void>;
}

/** Ends a check that has proved nothing. Its message is the reason. */
export class Skipped extends Error {
  /** True if the check applies to the engine but could not run. The verdict is then incomplete. */
  readonly isGap: boolean;

  constructor(reason: string, { isGap }: { readonly isGap: boolean }) {
    super(reason);
    this.isGap = isGap;
  }
}

/** A failure that names its own likely cause, which replaces the rule's `likelyCause`. */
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
  /**
   * Where the checks create their directories. The caller removes it, even if this process crashes.
   * Default: the system's temporary directory.
   */
  readonly scratch?: string;
  /** Called between the steps of a long check, so that it is not taken for a hang. */
  readonly onProgress?: () => void;
  /** Receives the text of each `ConformanceContext.note`. */
  readonly onNote?: (note: string) => void;
}

/** The given seed, or else KVORUM_SEED, or else a random one. */
export function seedOf(given: number | undefined): number {
  const seed = given ?? Number(process.env.KVORUM_SEED);
  return Number.isSafeInteger(seed) ? seed : Math.floor(Math.random() * 2 ** 31);
}

/**
 * The code of a check.
 * @param directory does not exist yet. The check may also create siblings of it by appending to its
 *   name, such as "-copy".
 */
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

  /** Why no further check may run; undefined while they may. */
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

  /**
   * The engine's name or path, by which a child process can load it. Skips the running check if the
   * engine was given as an object.
   */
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

  /** Skips the running check because it doesn't apply to this engine. */
  skip(reason: string): never {
    throw new Skipped(reason, { isGap: false });
  }

  /**
   * Skips the running check although it applies to this engine, for example for lack of root. The
   * verdict is then incomplete.
   */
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
      // Errors from closing the stores are ignored, so that the check's own error is reported.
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
   * Wraps the engine so that `open` fails if a new store already has records. Such an engine may
   * ignore the directory and open somebody's real database, so all further checks are stopped.
   * @param stores receives the store that was last opened in each directory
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

/** Reads all records of a range as text, with one character for each byte. */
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

/** As `collect`, but opens and closes a view itself. */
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
