import type { Engine } from "@kvorum/backends";
import type { LogIndex } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { openMemberDataDir } from "../../boot/open-disk.ts";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { readCorruptionNote } from "../../data-dir/stores/corruption-note.ts";
import { hasWal } from "../../data-dir/wal/read-wal.ts";
import type { MemberWal } from "./member-wal.ts";
import { openWalForRepair } from "./open-wal.ts";
import { RepairError } from "./repair-error.ts";
import { beginRepair, switchStore } from "./replace-store.ts";
import { ownWal } from "./sources/local-sources.ts";
import type { Plan, PlanContext, RepairContext, SourceContext } from "./sources/source.ts";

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
  await using dataDir = await openMemberDataDir(options);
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
