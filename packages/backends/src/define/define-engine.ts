import { types } from "node:util";
import {
  type Backend,
  BackendError,
  type Capabilities,
  type Engine,
  type OpenOptions,
} from "../port/port.ts";
import { ownEngine } from "../port/port-only.ts";
import {
  formatOf,
  VALUE_SETTINGS,
  type ValueEncoding,
} from "../shared/compression/value-encoding.ts";
import { toEngineError } from "../shared/errors/backend-errors.ts";
import { prepareDirectory, syncDirectory } from "../shared/os/directory.ts";
import { LazyScanThread } from "../shared/scan/lazy-scan-thread.ts";
import {
  readSettings,
  type SettingsDeclaration,
  type SettingValues,
} from "../shared/settings/read-settings.ts";
import { EngineThread } from "../shared/thread/engine-thread.ts";
import { DefinedBackend } from "./backend.ts";
import { removeCopies } from "./copied-view.ts";
import type { EngineDefinition, Store } from "./definition.ts";
import { withLongKeys } from "./long-keys.ts";
import type { WorkerData } from "./worker-data.ts";
import { type Writer, writerHere, writerInThread } from "./writer.ts";

/** An engine that `defineEngine` made. */
export interface DefinedEngine extends Engine {
  /** The definition's `fileForm`. */
  readonly fileForm?: string;
  /** The worker threads open the store from this. */
  readonly definition: EngineDefinition<SettingsDeclaration>;
}

/**
 * Builds an engine from the parts that are specific to it: how a store is opened, read, written and
 * scanned. Kvorum adds the rest: checksums, commit ordering, frozen views, bounded batches,
 * closing, errors, and a thread for libraries whose writes are synchronous.
 *
 * ```js
 * export const engine = defineEngine({
 *   name: "mine",
 *   open({ directory }) {
 *     return { get(bucket, key) {…}, async write(ops) {…}, *scan(bucket, { start, end }) {…} };
 *   },
 * });
 * ```
 */
export function defineEngine<const Settings extends SettingsDeclaration = Record<never, never>>(
  definition: EngineDefinition<Settings>,
): DefinedEngine {
  const general = definition as unknown as EngineDefinition<SettingsDeclaration>;
  return engineWith(general, {});
}

function engineWith(
  definition: EngineDefinition<SettingsDeclaration>,
  given: Readonly<Record<string, string>>,
): DefinedEngine {
  const { settings, values } = settingsOf(definition, given);
  const { persistent = true, deletedBytesMax, blindDeletes, costlyCommits } = definition;
  const { preallocatedBytes } = definition;
  const capabilities: Capabilities = {
    persistent,
    ...(deletedBytesMax !== undefined && { deletedBytesMax }),
    ...(blindDeletes !== undefined && { blindDeletes }),
    ...(costlyCommits !== undefined && { costlyCommits }),
    ...(preallocatedBytes !== undefined && { preallocatedBytes }),
  };
  return ownEngine<DefinedEngine>({
    name: definition.name,
    capabilities,
    definition,
    ...formatOf(values),
    ...(definition.fileForm !== undefined && { fileForm: definition.fileForm }),
    configure: (texts) => engineWith(definition, texts),
    open: (options) => open(definition, { ...options, settings, values, capabilities }),
  });
}

/** Kvorum adds the setting `values`, unless the engine has one of that name or stores nothing. */
function settingsOf(
  { settings: declared = {}, persistent = true }: EngineDefinition<SettingsDeclaration>,
  given: Readonly<Record<string, string>>,
): Pick<Opening, "settings" | "values"> {
  if (!persistent || "values" in declared) {
    return { settings: readSettings(declared, given), values: "plain" };
  }
  const { values, ...settings } = readSettings({ ...declared, ...VALUE_SETTINGS }, given);
  return { settings, values };
}

interface Opening extends OpenOptions {
  readonly settings: SettingValues<SettingsDeclaration>;
  readonly values: ValueEncoding;
  readonly capabilities: Capabilities;
}

async function open(
  definition: EngineDefinition<SettingsDeclaration>,
  { directory, warn, isReadOnly, settings, values, capabilities }: Opening,
): Promise<Backend> {
  const { name: engineName, copiesWrites = false } = definition;
  // The threads would open the store for writing.
  const module = isReadOnly ? undefined : definition.module;
  let store: Store | undefined;
  let writer: Writer | undefined;
  try {
    if (capabilities.persistent) await prepareDirectory(directory);
    store = await definition.open({ directory, settings, ...(isReadOnly && { isReadOnly }) });
    checkStore(engineName, store);
    store = withLongKeys(store, definition.keyBytesMax);
    if (store.copy !== undefined) await removeCopies(directory);
    const workerData = module && { module, engineName, directory, settings, values, copiesWrites };
    writer = workerData ? await writerInThread(workerData) : writerHere(store, values);
    // Makes the directory entries of new files durable.
    if (capabilities.persistent) await syncDirectory(directory);
    const { compactsDuringWrites = false } = definition;
    const scans = workerData && store.view ? scanThreadOf(workerData) : undefined;
    const backend = new DefinedBackend({
      store,
      writer,
      directory,
      capabilities,
      compactsDuringWrites,
      scans,
      warn,
    });
    await backend.measure();
    return backend;
  } catch (error) {
    await writer?.close();
    await store?.close?.();
    throw toEngineError(error, directory);
  }
}

function scanThreadOf(workerData: WorkerData): LazyScanThread {
  const script = new URL("./view-worker.ts", import.meta.url);
  const { module, directory: file } = workerData;
  return new LazyScanThread(() => new EngineThread({ script, workerData, module, file }));
}

/**
 * Rejects the mistakes that an engine's author can make in plain JavaScript. They would otherwise
 * show up as corrupt records, as a full quota, or not at all.
 * @throws BackendError "ENGINE"
 */
function checkStore(name: string, store: Store): void {
  const mistake = mistakeIn(store);
  if (mistake !== undefined) throw new BackendError("ENGINE", `the engine ${name}: ${mistake}`);
}

function mistakeIn(store: Store): string | undefined {
  for (const method of ["get", "write", "scan"] as const) {
    if (typeof store?.[method] !== "function") return `open must return a store with ${method}`;
  }
  if (types.isGeneratorFunction(store.write)) return "write is a generator, and would never run";
  if ("defragment" in store && store.compact === undefined) {
    return "its store has defragment, which is never called: name it compact";
  }
  if (types.isAsyncFunction(store.afterWrite)) return "afterWrite must be synchronous";
  if (types.isAsyncFunction(store.counters)) return "counters must be synchronous";
  if (store.stat === undefined) return undefined;
  const stat = store.stat();
  if (Number.isFinite(stat?.sizeBytes) && Number.isFinite(stat.sizeInUseBytes)) return undefined;
  return "stat must return the numbers { sizeBytes, sizeInUseBytes }, and no promise";
}
