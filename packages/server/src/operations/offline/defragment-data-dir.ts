import type { BackendStat, DefragmentProgress } from "@kvorum/backends";
import { type StoppedStoreLocation, withStoppedStore } from "./stopped-store.js";

export interface DefragmentDataDirOptions extends StoppedStoreLocation {
  /** The store is open and about to be defragmented. */
  readonly onOpened?: (store: OpenedToDefragment) => void;
  readonly onProgress?: (progress: DefragmentProgress) => void;
}

export interface OpenedToDefragment extends BackendStat {
  /** The engine's directory. */
  readonly path: string;
}

/**
 * Reclaims the unused space of a stopped member's store. The counterpart of `etcdutl defrag`.
 * @returns the sizes afterwards
 * @throws as `withStoppedStore`
 */
export function defragmentDataDir(options: DefragmentDataDirOptions): Promise<BackendStat> {
  const { onOpened, onProgress } = options;
  return withStoppedStore(options, async (backend, path) => {
    onOpened?.({ path, ...backend.stat() });
    const maySkipPauses = () => true;
    await backend.defragment((progress) => onProgress?.(progress), maySkipPauses);
    return backend.stat();
  });
}
