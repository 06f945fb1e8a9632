import type { Backend, Capabilities, DeclaredCapabilities, Engine, View } from "./port.js";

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
export function portOnly(engine: Engine<DeclaredCapabilities>): Engine {
  const { name, formatVersion, configure } = engine;
  const capabilities = withDefaults(engine.capabilities);
  const hasSettings = configure !== undefined && !isOwn(configure);
  // A copy of an engine of this package keeps its fast paths, and its stores have all capabilities.
  if (isOwn(engine.open) && !hasSettings)
    return Object.assign({}, engine as Engine, { capabilities });
  return {
    name,
    capabilities,
    ...(formatVersion !== undefined && { formatVersion }),
    ...(hasSettings && { configure: (settings) => portOnly(configure.call(engine, settings)) }),
    open: async (options) => plainBackend(await engine.open(options), capabilities),
  };
}

/** Fills in the capabilities that an author may omit. */
export function withDefaults(declared: DeclaredCapabilities): Capabilities {
  const { zeroCopyReads = false, onlineDefragment = false, compression = false } = declared;
  return { ...declared, zeroCopyReads, onlineDefragment, compression };
}

/** The mark holds the function itself, so a Proxy that forwards the mark does not match. */
function isOwn(method: object): boolean {
  return Reflect.get(method, OWN) === method;
}

function plainBackend(backend: Backend<DeclaredCapabilities>, ofEngine: Capabilities): Backend {
  return {
    // A module in JavaScript may declare them only once.
    capabilities: withDefaults(backend.capabilities ?? ofEngine),
    get: (bucket, key) => backend.get(bucket, key),
    commit: (ops) => backend.commit(ops),
    view: async () => plainView(await backend.view()),
    stat: () => backend.stat(),
    defragment: (onProgress, maySkipPauses) => backend.defragment(onProgress, maySkipPauses),
    close: () => backend.close(),
  };
}

function plainView(view: View): View {
  return { scan: (bucket, range) => view.scan(bucket, range), close: () => view.close() };
}
