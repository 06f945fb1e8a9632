import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bytesToLatin1 } from "@kvorum/base";
import { loadEngine } from "../load-engine.js";
import {
  type Backend,
  BUCKETS,
  type Bucket,
  type Engine,
  type Op,
  type ScanRange,
  type View,
} from "../port.js";

export interface ConformanceOptions {
  /**
   * What `--backend` would be given: a name, a path or a module. An engine object also works, but
   * then the tests that kill a process are skipped, because a child process can't load it.
   */
  readonly engine: string | Engine;
  /**
   * Registers a test: `test` of vitest, of node:test or of any runner with this shape. A test that
   * does not apply calls `skip` on the context that the runner passes to `run`, if there is one.
   */
  readonly test: (name: string, run: () => Promise<void>) => unknown;
  /** The seed of the random tests, which is printed. Default: KVORUM_SEED, or else a random one. */
  readonly seed?: number;
}

const PARENT = join(tmpdir(), "kvorum-conformance-");

/**
 * A store is not reused beyond this: some engines keep deleted data, and reread it for each view.
 */
const REUSED_BYTES_MAX = 64 << 20;

/** Ends a test that does not apply. Its message is the reason. */
class Skipped extends Error {}

/** What vitest and node:test pass to a test, and Mocha has as `this`. */
interface RunnerContext {
  skip?(reason: string): void;
}

function storeIn(parent: string): string {
  return join(parent, "store");
}

/** An open store in a directory of its own. */
class SharedStore {
  readonly store: Backend;
  readonly directory: string;
  readonly #parent: string;
  /** Nobody says which test is the last. */
  readonly #removeAtExit = () => rmSync(this.#parent, { recursive: true, force: true });

  private constructor(store: Backend, parent: string) {
    this.store = store;
    this.directory = storeIn(parent);
    this.#parent = parent;
    process.once("exit", this.#removeAtExit);
  }

  static async open(engine: Engine): Promise<SharedStore> {
    const parent = await mkdtemp(PARENT);
    return new SharedStore(await engine.open({ directory: storeIn(parent) }), parent);
  }

  /** Removes the records; or the store, if it holds so much that it is quicker to begin anew. */
  async renew(): Promise<boolean> {
    if (this.store.stat().sizeBytes > REUSED_BYTES_MAX) {
      await this.close();
      return false;
    }
    const ops: Op[] = [];
    const view = await this.store.view();
    for (const bucket of BUCKETS) {
      for await (const { keys } of view.scan(bucket)) {
        for (const key of keys) ops.push({ bucket, key, value: undefined });
      }
    }
    await view.close();
    await this.store.commit(ops);
    return true;
  }

  async close(): Promise<void> {
    await this.store.close();
    process.off("exit", this.#removeAtExit);
    await rm(this.#parent, { recursive: true, force: true });
  }
}

/** What the groups of tests share: the engine, directories, and how to register a test. */
export class ConformanceContext {
  readonly #options: ConformanceOptions;
  readonly seed: number;
  #shared: SharedStore | undefined;

  constructor(options: ConformanceOptions) {
    this.#options = options;
    const given = options.seed ?? Number(process.env.KVORUM_SEED);
    this.seed = Number.isSafeInteger(given) ? given : Math.floor(Math.random() * 2 ** 31);
  }

  /** What a child process can load, if there is such a thing. */
  get loadable(): string | undefined {
    return typeof this.#options.engine === "string" ? this.#options.engine : undefined;
  }

  engine(): Promise<Engine> {
    const { engine } = this.#options;
    return typeof engine === "string" ? loadEngine(engine) : Promise.resolve(engine);
  }

  /** Registers a test that gets the engine and an empty directory, which is removed afterwards. */
  test(name: string, run: (engine: Engine, directory: string) => Promise<void>): void {
    this.#register(name, async () => {
      await this.#shared?.close();
      this.#shared = undefined;
      await this.#runInDirectory(run);
    });
  }

  /**
   * Like `test`, for a test that mostly waits for other processes.
   * @returns a function that starts it early, alongside a test that measures no time
   */
  testAside(name: string, run: (engine: Engine, directory: string) => Promise<void>): () => void {
    let begun: Promise<void> | undefined;
    this.#register(name, async () => {
      const running = begun ?? this.#runInDirectory(run);
      // A runner may try again.
      begun = undefined;
      await running;
    });
    return () => {
      begun ??= this.#runInDirectory(run);
      // It fails in its turn.
      begun.catch(() => {});
    };
  }

  /**
   * Registers a test that gets an open store without records. Tests of this kind share one, because
   * most engines take longer to open than the test does.
   */
  testStore(name: string, run: (store: Backend, directory: string) => Promise<void>): void {
    this.#register(name, async () => {
      const shared = this.#shared ?? (await SharedStore.open(await this.engine()));
      // Meanwhile it is nobody else's, if the runner runs tests side by side.
      this.#shared = undefined;
      try {
        await run(shared.store, shared.directory);
        if (!(await shared.renew())) return;
      } catch (error) {
        await shared.close().catch(() => {});
        throw error;
      }
      if (this.#shared === undefined) this.#shared = shared;
      else await shared.close();
    });
  }

  async #runInDirectory(run: (engine: Engine, directory: string) => Promise<void>): Promise<void> {
    const engine = await this.engine();
    const parent = await mkdtemp(PARENT);
    try {
      await run(engine, storeIn(parent));
    } finally {
      await rm(parent, { recursive: true, force: true });
    }
  }

  /** Ends the running test as skipped, because it proves nothing here. */
  skip(reason: string): never {
    throw new Skipped(reason);
  }

  #register(name: string, run: () => Promise<void>): void {
    // No named parameter: Jest and Mocha would take it for a `done` callback, and wait for its
    // call.
    this.#options.test(name, async function (this: RunnerContext | undefined) {
      try {
        await run();
      } catch (error) {
        if (!(error instanceof Skipped)) throw error;
        console.log(`conformance: skipped "${name}": ${error.message}`);
        // biome-ignore lint/complexity/noArguments: vitest refuses a rest parameter beside fixtures.
        const runner: RunnerContext | undefined = arguments[0] ?? this;
        runner?.skip?.(error.message);
      }
    });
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
