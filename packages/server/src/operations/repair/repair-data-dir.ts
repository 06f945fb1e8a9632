import type { Engine } from "@kvorum/backends";
import type { LogIndex } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.js";
import { openMemberDataDir } from "../../boot/open-disk.js";
import { readCorruptionNote } from "../../data-dir/corruption-note.js";
import { dataDirPaths } from "../../data-dir/data-dir-paths.js";
import { hasWal } from "../../data-dir/wal/read-wal.js";
import type { MemberWal } from "./member-wal.js";
import { openWalForRepair } from "./open-wal.js";
import { RepairError } from "./repair-error.js";
import { beginRepair, switchStore } from "./replace-store.js";
import { ownWal } from "./sources/local-sources.js";
import type { Plan, PlanContext, RepairContext, SourceContext } from "./sources/source.js";

export interface RepairDataDirOptions
  extends Pick<MemberOptions, "fs" | "clock" | "dataDir" | "walDir" | "lockDirectory" | "signal">,
    Pick<RepairContext, "warn" | "onProgress"> {
  /** The engine that the data directory uses. */
  readonly engine: Engine;
  /**
   * Checks the source, and plans the repair. If undefined, the source is the member's own WAL,
   * which must be complete.
   */
  readonly plan: ((context: PlanContext & SourceContext) => Promise<Plan>) | undefined;
  readonly isDryRun: boolean;
}

export interface RepairReport extends Omit<Plan, "build"> {
  /** The WAL's last entry before the repair. The next start replays those after `index`. */
  readonly walLastIndex: LogIndex;
  /** Where the old store is kept; undefined in a dry run, or if there was none. */
  readonly evidence: string | undefined;
}

const BY_COMMAND = "an operator has replaced the store with kvorumutl repair";

/**
 * Replaces a stopped member's store and keeps its WAL. The old store need not be corrupt. If this
 * throws, either the member still has its old store, or its next start finishes the repair.
 * @throws RepairError; StorageError; errors of the source and of the engine
 */
export async function repairDataDir(options: RepairDataDirOptions): Promise<RepairReport> {
  const { fs, clock, engine, warn, signal, onProgress, isDryRun } = options;
  if (!engine.capabilities.persistent) {
    throw new RepairError("REFUSED", `"${engine.name}" keeps no store on the disk`);
  }
  const { walDirectory } = dataDirPaths(options.dataDir, options.walDir);
  if (!(await hasWal(fs, walDirectory))) {
    const remedy = "If it is kept elsewhere, name its directory with --wal-dir";
    throw new RepairError("REFUSED", `there is no WAL in ${walDirectory}. ${remedy}`);
  }
  const dataDir = await openMemberDataDir(options);
  try {
    const member = { fs, engine, dataDir, warn };
    const wal = await openWalForRepair(member, { isDurable: !isDryRun });
    const { build, ...plan } = await (options.plan?.({ ...member, clock, wal, signal }) ??
      planFromWal(wal));
    const report = { ...plan, walLastIndex: wal.lastIndex, evidence: undefined };
    if (isDryRun) return report;
    const reason = (await readCorruptionNote(member))?.error ?? BY_COMMAND;
    const evidence = await beginRepair(member, { error: reason, timeMs: clock.wallMs() });
    const context = { ...member, wal, clock, evidence, signal, onProgress };
    const store = await build(context);
    const kept = await switchStore(context, store, { reason });
    return { ...report, index: store.head.index, evidence: kept };
  } finally {
    await dataDir.release();
  }
}

function planFromWal({ isComplete, base, lastIndex }: MemberWal): Plan {
  if (!isComplete) {
    throw new RepairError(
      "UNSUITABLE",
      `its WAL has the entries after index ${base.index}, up to ${lastIndex}. Give --snapshot or ` +
        `--backup-url with a store of this cluster at index ${base.index} or later`,
    );
  }
  const checked = "It has all entries since the cluster was founded.";
  return { index: 0, source: ownWal.name, checked, unchecked: "", build: ownWal.fetch };
}
