import { exportedEngine } from "../port/engine-module.ts";
import { BackendError } from "../port/port.ts";
import type { DefinedEngine } from "./define-engine.ts";
import type { Store } from "./definition.ts";
import { withLongKeys } from "./long-keys.ts";
import type { WorkerData } from "./worker-data.ts";

/** Imports the engine's module and opens its store in a worker thread. @throws BackendError */
export async function openInThread(workerData: WorkerData): Promise<Store> {
  const { module, engineName, directory, settings } = workerData;
  const engine = exportedEngine(await import(module)) as Partial<DefinedEngine> | undefined;
  if (engine?.definition === undefined || engine.name !== engineName) {
    const text = `${module} must export the engine "${engineName}" as "engine" or its default`;
    throw new BackendError("ENGINE", `${text}: its threads get it from there`);
  }
  const { definition } = engine;
  return withLongKeys(await definition.open({ directory, settings }), definition.keyBytesMax);
}
