import type { EngineCounters } from "../../port/port.ts";
import { type Environment, type LmdbStats, statOf } from "./environment.ts";

/** The tree of revisions, and the file's free pages. LMDB has no cache but the system's. */
export function countersOf(environment: Environment): EngineCounters {
  const { sizeBytes, sizeInUseBytes } = statOf(environment);
  const tree = environment.tables.key.getStats() as LmdbStats;
  // End the read transaction, or it would pin pages until the next read.
  environment.root.resetReadTxn();
  return {
    tree_depth: tree.treeDepth,
    branch_pages: tree.treeBranchPageCount,
    leaf_pages: tree.treeLeafPageCount,
    overflow_pages: tree.overflowPages,
    free_pages: (sizeBytes - sizeInUseBytes) / tree.pageSize,
  };
}
