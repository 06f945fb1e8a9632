import { types } from "node:util";
import { BackendError } from "../port.js";
import type { Store } from "./definition.js";

/**
 * Rejects the mistakes that an engine's author can make in plain JavaScript. They would otherwise
 * show up as corrupt records, as a full quota, or not at all.
 * @throws BackendError "ENGINE"
 */
export function checkStore(name: string, store: Store): void {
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
  if (store.stat === undefined) return undefined;
  const stat = store.stat();
  if (Number.isFinite(stat?.sizeBytes) && Number.isFinite(stat.sizeInUseBytes)) return undefined;
  return "stat must return the numbers { sizeBytes, sizeInUseBytes }, and no promise";
}
