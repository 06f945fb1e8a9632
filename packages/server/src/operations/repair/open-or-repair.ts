// Opens a member's store at its start. If the store is corrupt or lost, it is replaced, and the start
// begins again. Meanwhile the member runs no Raft and serves no clients, so its cluster sees it as
// down.

import {
  goDuration,
  humanBytes,
  messageOf,
  progressLines,
  shellWord,
  withoutRemedy,
} from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { openMemberDataDir } from "../../boot/open-disk.ts";
import type { DataDir } from "../../data-dir/data-dir.ts";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { listOldStores } from "../../data-dir/stores/old-stores.ts";
import type { DonationInbox } from "../../replication/peer/http/handlers/repair-handlers.ts";
import { publicReason } from "../../shared/observe/repair-metrics.ts";
import { StartAgain } from "../../shared/start-error.ts";
import { installContext } from "../../state-machine/store/install-snapshot.ts";
import { repairLimits } from "./limits.ts";
import { openWalForRepair } from "./open-wal.ts";
import { readRepairs } from "./past-repairs.ts";
import { blamesStore, mayBeUnmounted, needsPeer, reopenToConfirm } from "./proven-damage.ts";
import { RepairError } from "./repair-error.ts";
import { findRepairLoop } from "./repair-limit.ts";
import { beginRepair, isSameRepair, switchStore } from "./replace-store.ts";
import { fetchStore } from "./sources/fetch-store.ts";
import { findMarkedStore, ownWal } from "./sources/local-sources.ts";
import { PeerSource } from "./sources/peer-source.ts";
import type { RepairContext, RepairSource } from "./sources/source.ts";

/** What the program that hosts a member supplies for a repair. */
export interface RepairHost {
  /** Peer URLs from the configuration, for peers whose URLs the WAL doesn't have. */
  readonly peerUrls?: readonly string[];
  /** The member's backup archive. */
  readonly archive?: RepairSource | undefined;
  /** Called when a repair begins, then periodically, and with undefined when it ends. */
  readonly onRepair?: (repair: RunningRepair | undefined) => void;
}

export interface RunningRepair {
  /** What is wrong with the store. */
  readonly reason: string;
  /** What the repair is doing, or waits for. */
  readonly status: string;
  /** The host must pass the stores that arrive at the peer port to this function. */
  readonly inbox: DonationInbox;
}

export interface Opening<Opened> {
  readonly options: MemberOptions;
  readonly host: RepairHost;
  /** The step that opens the store. It locks the data directory itself. */
  readonly open: () => Promise<Opened>;
}

/**
 * Returns what `open` does. With `autoRepair`, replaces a store that is proven corrupt or lost. It
 * waits for as long as a source may still appear, just as a member waits for a quorum.
 * @throws StartAgain after a repair; errors of `open` that no repair helps; RepairError "REFUSED",
 *   whose cause is the store's
 */
export async function openOrRepair<Opened>({
  options,
  host,
  open,
}: Opening<Opened>): Promise<Opened> {
  try {
    return await open().catch((error: unknown) => reopenToConfirm(options, error, open));
  } catch (confirmed) {
    if (codeOf(confirmed) === "NO_SPACE") throw await namingOldStores(options, confirmed);
    await repair(options, host, confirmed);
    // The limit on repairs ends these starts if each new store is corrupt again.
    throw new StartAgain("the store was repaired");
  }
}

/** @throws `damage`, if it is not the store's or may not be repaired */
async function repair(options: MemberOptions, host: RepairHost, damage: unknown): Promise<void> {
  const isRepairable = options.autoRepair && options.engine.capabilities.persistent;
  if (!isRepairable || !blamesStore(damage)) throw damage;
  await using dataDir = await openMemberDataDir(options);
  if (!dataDir.hasWal || (await mayBeUnmounted(options.fs, dataDir.engineDirectory))) throw damage;
  await new StartRepair({ options, host, dataDir, damage }).run();
}

/**
 * Adds the paths of the stores that earlier repairs have kept to a "NO_SPACE" error. The operator
 * may not know that they take space.
 */
async function namingOldStores({ fs, dataDir }: MemberOptions, cause: unknown): Promise<unknown> {
  const paths = await listOldStores({ fs, dataDir: dataDirPaths(dataDir) });
  if (paths.length === 0) return cause;
  const remedy = `the old store of a repair takes space, and may be deleted: ${paths.join(", ")}`;
  return new StorageError("NO_SPACE", messageOf(cause), { cause, remedy });
}

interface StartRepairOptions {
  readonly options: MemberOptions;
  readonly host: RepairHost;
  readonly dataDir: DataDir;
  readonly damage: Error;
}

/** Runs one repair at startup, and reports its progress to the server log and the host. */
class StartRepair {
  readonly #parts: StartRepairOptions;
  readonly #reason: string;
  readonly #peers: PeerSource;
  #status = "reading the WAL";

  constructor(parts: StartRepairOptions) {
    this.#parts = parts;
    this.#reason = withoutRemedy(parts.damage);
    this.#peers = new PeerSource(parts.options, {
      configuredUrls: parts.host.peerUrls ?? [],
      needsProof: codeOf(parts.damage) === "OTHER_HISTORY",
    });
  }

  async run(): Promise<void> {
    const { options, host, dataDir, damage } = this.#parts;
    const { clock, logger } = options;
    const startMs = clock.nowMs();
    const fields = { path: dataDir.engineDirectory, error: this.#reason };
    logger.error("the store is corrupt; repairing it", fields);
    const why = publicReason(this.#reason);
    options.phase.enter("repairing", () => `the store is being repaired (${why}): ${this.#status}`);
    this.#show();
    const timer = clock.every(repairLimits.progressMs, () => this.#show());
    try {
      const outcome = await this.#repair();
      const took = goDuration(Math.round(clock.nowMs() - startMs));
      logger.warn("repaired the store", { ...outcome, took });
    } catch (error) {
      options.signal?.throwIfAborted();
      if (codeOf(error) === undefined) throw error;
      const text = `${this.#reason}. The member was not repaired: ${messageOf(error)}`;
      throw new RepairError("REFUSED", text, { cause: damage });
    } finally {
      timer.clear();
      host.onRepair?.(undefined);
    }
  }

  async #repair(): Promise<Record<string, string | number>> {
    const { options, host, damage } = this.#parts;
    const context = await this.#prepare();
    const all = [ownWal, this.#peers, ...(host.archive ? [host.archive] : [])];
    const sources = needsPeer(damage) ? [this.#peers] : all;
    const store =
      (await findMarkedStore(context)) ??
      (await fetchStore(context, sources, {
        remedy: this.#remedy(),
        onWait: (why, { isNews }) => {
          this.#status = `waiting for a source: ${why}`;
          if (isNews) options.logger.error("waiting for a source to repair the store", { why });
        },
      }));
    const reason = this.#reason;
    const kept = await switchStore(context, store, { ...options, reason });
    return {
      source: store.source,
      ...(store.isUnproven && { history: "unproven; taken since that member has a leader" }),
      "store-index": store.head.index,
      "wal-last-index": context.wal.lastIndex,
      ...(kept !== undefined && { "old-store": kept, note: OLD_STORE_NOTE }),
    };
  }

  /** @throws RepairError "REFUSED" if repairs keep recurring; StorageError if the WAL is corrupt */
  async #prepare(): Promise<RepairContext> {
    const { options, dataDir } = this.#parts;
    const { fs, clock, signal } = options;
    const member = installContext(options, dataDir);
    const wal = await openWalForRepair(member, { isDurable: !options.unsafeNoSync });
    const nowMs = clock.wallMs();
    const evidence = await beginRepair({ fs, dataDir }, { error: this.#reason, timeMs: nowMs });
    const repairs = await readRepairs({ fs, dataDir });
    const earlier = repairs.filter((each) => !isSameRepair(each, { evidence }));
    const loop = findRepairLoop(earlier, { nowMs, ...dataDir });
    // The limit on repairs doesn't apply to a deleted store that a complete WAL can rebuild.
    const isRebuild = wal.isComplete && (await fs.stat(dataDir.engineDirectory)) === undefined;
    if (loop !== undefined && !isRebuild) throw new RepairError("REFUSED", loop);
    const lines = progressLines(clock, "bytes", (fields) =>
      options.logger.info("repair in progress", fields),
    );
    const onProgress = (doneBytes: number, totalBytes: number): void => {
      const total = humanBytes(Math.max(doneBytes, totalBytes));
      this.#status = `building a new store, ${humanBytes(doneBytes)} of about ${total}`;
      lines(doneBytes, totalBytes);
    };
    return { ...member, settings: options, wal, clock, evidence, signal, onProgress };
  }

  #remedy(): string {
    const { dataDir, walDir } = this.#parts.options;
    const flags = `--data-dir ${shellWord(dataDir)}${walDir ? ` --wal-dir ${shellWord(walDir)}` : ""}`;
    return (
      "If no source will turn up, stop the member and salvage its store, with --from for each " +
      "snapshot or other member's stopped directory that you have " +
      `(docs/operations/recovery.md#salvage): kvorumutl accept ${flags}. With a recent ` +
      `snapshot of this cluster, run this while the member is stopped: kvorumutl repair ${flags} --snapshot FILE`
    );
  }

  #show(): void {
    const { inbox } = this.#peers;
    this.#parts.host.onRepair?.({ reason: this.#reason, status: this.#status, inbox });
  }
}

const OLD_STORE_NOTE =
  "the old store is kept as evidence until the next repair, and may be deleted";

/** Errors of the disk, the engine and the repair have a code. Others are bugs, and keep their stack. */
function codeOf(error: unknown): string | undefined {
  const code = (error as { readonly code?: unknown } | undefined)?.code;
  return typeof code === "string" ? code : undefined;
}
