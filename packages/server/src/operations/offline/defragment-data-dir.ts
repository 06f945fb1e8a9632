import type { BackendStat, DefragmentProgress } from "@kvorum/backends";
import { type StoppedStoreLocation, withStoppedMember } from "./stopped-store.ts";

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
 * @throws as `withStoppedMember`
 */
export function defragmentDataDir(options: DefragmentDataDirOptions): Promise<BackendStat> {
  const { onOpened, onProgress } = options;
  return withStoppedMember(options, async ({ engine, dataDir, warn }) => {
    const path = dataDir.engineDirectory;
    const backend = await engine.open({ directory: path, warn });
    try {
      onOpened?.({ path, ...backend.stat() });
      const maySkipPauses = () => true;
      await backend.defragment((progress) => onProgress?.(progress), maySkipPauses);
      return backend.stat();
    } finally {
      await backend.close();
    }
  });
}
