import type { Engine } from "@kvorum/backends";
import { portOnly } from "@kvorum/backends";
import { type Check, ConformanceContext, Skipped, seedOf, Violation } from "./context.ts";
import { PORT_RULES } from "./port/rules.ts";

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

/** The test context. vitest and node:test pass it as an argument, and Mocha as `this`. */
interface RunnerContext {
  skip?(reason: string): void;
}

/** vitest and Jest take a timeout as a third argument; their default of 5 s is too short for some. */
const SLOW_TIMEOUT_MS = 600_000;

/**
 * The conformance kit: registers one test for each check of the storage interface.
 * `kvorumutl check-engine` runs the same checks. The kit works in temporary directories, asserts
 * with node:assert, and takes about two minutes on an idle machine. A skipped test has proved
 * nothing, and prints why.
 */
export function testEngine(options: ConformanceOptions): void {
  const { engine } = options;
  const context = new ConformanceContext({
    engine: typeof engine === "string" ? engine : portOnly(engine),
    seed: seedOf(options.seed),
    onNote: (note) => console.log(`conformance: note: ${note}`),
  });
  for (const check of PORT_RULES.flatMap((rule) => context.checksOf(rule))) {
    const timeout = check.isSlow ? [SLOW_TIMEOUT_MS] : [];
    Reflect.apply(options.test, options, [check.name, asTest(check), ...timeout]);
  }
}

function asTest({ name, run }: Check): () => Promise<void> {
  // The function declares no parameter. Jest and Mocha would take one for a `done` callback, and
  // wait for it to be called.
  return async function (this: RunnerContext | undefined) {
    try {
      await run();
    } catch (error) {
      if (error instanceof Violation) error.message += `\nlikely cause: ${error.likelyCause}`;
      if (!(error instanceof Skipped)) throw error;
      console.log(`conformance: skipped "${name}": ${error.message}`);
      // biome-ignore lint/complexity/noArguments: vitest refuses a rest parameter beside fixtures.
      const runner: RunnerContext | undefined = arguments[0] ?? this;
      runner?.skip?.(error.message);
    }
  };
}
