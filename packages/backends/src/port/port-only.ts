import { checkDirectory, checkDirectorySync } from "./check-directory.ts";
import { faultOfCapabilities } from "./engine-module.ts";
import { type Backend, BackendError, type Engine, type View } from "./port.ts";

/** A registered symbol, because an engine's module may bring its own copy of this package. */
const OWN = Symbol.for("kvorum.ownEngineFunction");

/** Marks an engine of this package, to distinguish it from a wrapper around it. */
export function ownEngine<Own extends Engine>(engine: Own): Own {
  for (const each of [engine.open, engine.configure])
    if (each) Object.assign(each, { [OWN]: each });
  return engine;
}

/**
 * Strips a third-party engine down to the port. A wrapper around a built-in engine (`{ ...lmdb,
 * open }` or a Proxy) inherits its fast paths, which would bypass the wrapper. For example, a
 * snapshot or a large revision would be stored without the wrapper's encryption.
 */
export function portOnly(engine: Engine): Engine {
  const { name, capabilities, formatVersion, configure } = engine;
  const hasSettings = configure !== undefined && !isOwn(configure);
  // A copy of an engine of this package keeps its fast paths.
  if (isOwn(engine.open) && !hasSettings) return engine;
  return {
    name,
    capabilities,
    ...(formatVersion !== undefined && { formatVersion }),
    ...(hasSettings && { configure: (settings) => portOnly(configure.call(engine, settings)) }),
    open: async (options) => plainBackend(await engine.open(options), engine, options.directory),
  };
}

/** The mark holds the function itself, so a Proxy that forwards the mark does not match. */
function isOwn(method: object): boolean {
  return Reflect.get(method, OWN) === method;
}

async function plainBackend(backend: Backend, engine: Engine, directory: string): Promise<Backend> {
  // A module in JavaScript may declare them only once.
  const capabilities = backend.capabilities ?? engine.capabilities;
  const fault = faultOfCapabilities(capabilities);
  if (fault !== undefined) {
    await backend.close();
    throw new BackendError(
      "ENGINE",
      `the store of the engine "${engine.name}" is refused: ${fault}`,
    );
  }
  const checked = async <Result>(work: () => Promise<Result>): Promise<Result> => {
    checkDirectorySync(directory);
    return work();
  };
  /** The engine's `close` can't wait for a commit whose directory is still being checked. */
  let lastCheck: Promise<unknown> = Promise.resolve();
  return {
    capabilities,
    get: (bucket, key) => backend.get(bucket, key),
    commit(ops) {
      const check = checkDirectory(directory);
      const committed = check.then(() => backend.commit(ops));
      // The commit's caller gets the error.
      lastCheck = check.catch(() => {});
      return committed;
    },
    view: async () => plainView(await checked(() => backend.view())),
    stat: () => backend.stat(),
    ...(backend.counters && { counters: () => backend.counters!() }),
    defragment: (onProgress, maySkipPauses) =>
      checked(() => backend.defragment(onProgress, maySkipPauses)),
    close: () => lastCheck.then(() => backend.close()),
  };
}

function plainView(view: View): View {
  return { scan: (bucket, range) => view.scan(bucket, range), close: () => view.close() };
}
