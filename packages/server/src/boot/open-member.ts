// Step 6 of the start (ARCHITECTURE.md): opens the store on the disk that steps 1 to 5 have opened.
import { HeaderEncoder, type joinpb } from "@kvorum/api";
import type { LogIndex, MemberId } from "@kvorum/base";
import type { AppliedHistory } from "../data-dir/history/applied-history.ts";
import { encodeHistory } from "../data-dir/history/history.ts";
import { readJoinNote } from "../data-dir/join-note.ts";
import { type JumpMark, readJumpMark } from "../data-dir/revision-jump.ts";
import { type Position, writePosition } from "../data-dir/stores/position.ts";
import { checkBeforeServing } from "../replication/consistency/check-before-serving.ts";
import { Cluster } from "../shared/cluster/cluster.ts";
import {
  type OpenedStore,
  type OpenStoreOptions,
  openStore,
} from "../state-machine/store/open-store.ts";
import { SeenCorruption } from "../state-machine/store/seen-corruption.ts";
import { checkSuspectStore, removeUncheckedMark } from "./check-suspect-store.ts";
import { isForcedChange, noteForceFlag } from "./force-new-cluster.ts";
import type { MemberOptions } from "./member-options.ts";
import { closeDisk, type OpenedDisk, openDisk } from "./open-disk.ts";
import { beginHistory, historyOf, publishedIn } from "./open-history.ts";
import { tooManyLearners } from "./too-many-learners.ts";

/** What a member is made of that takes time to open. Its owner closes it with `closeMember`. */
export interface MemberParts extends JumpMark {
  /** Its `onFault` first writes the corruption note, if that is the cause. */
  readonly options: MemberOptions;
  readonly disk: OpenedDisk;
  readonly opened: OpenedStore;
  /** How it was opened, for opening another one. */
  readonly opening: OpenStoreOptions;
  readonly corruption: SeenCorruption;
  readonly cluster: Cluster;
  readonly header: HeaderEncoder;
  /** Moves with the applied entries; the committer writes it with the content it stands for. */
  readonly position: { current: Position };
  /** Moves and is written with `position`. */
  readonly history: AppliedHistory;
  /** See `publishedIn`. */
  readonly publishedInLog: ReadonlySet<MemberId>;
  /** The last entry that --force-new-cluster has written into the Raft log; 0 if it has none. */
  readonly forcedIndex: LogIndex;
  /** What was left of a join at the start; undefined if nothing. */
  readonly joinNote: joinpb.JoinNote | undefined;
}

/**
 * Opens the data directory, the WAL, the engine and the store in it, and the members known to it.
 * What was opened is closed again when a later step fails.
 * @throws StorageError | BackendError naming what is wrong with the directory or its files; Error
 *   when the check for corruption finds other data on another member
 */
export async function openMember(given: MemberOptions): Promise<MemberParts> {
  given.signal?.throwIfAborted();
  const disk = await openDisk(given);
  const { log, backend } = disk;
  await checkSuspectStore(given, disk).catch(async (error: unknown) => {
    // The first error says what is wrong, and a corrupt engine may fail to close.
    await backend.close().catch(() => {});
    await closeDisk(disk);
    throw error;
  });
  let current: OpenedStore | undefined;
  const engineDirectory = () => current?.engineDirectory ?? disk.dataDir.engineDirectory;
  const corruption = new SeenCorruption({ ...given, engineDirectory });
  const options: MemberOptions = { ...given, onFault: (error) => corruption.fault(error) };
  const header = new HeaderEncoder({ clusterId: log.clusterId, memberId: log.memberId });
  const position = { current: disk.position };
  const history = historyOf(options, disk);
  const opening: OpenStoreOptions = {
    options,
    backend,
    engineDirectory: backend.capabilities.persistent ? disk.dataDir.engineDirectory : undefined,
    isNew: disk.isNew,
    header,
    term: () => position.current.term,
    appliedIndex: () => position.current.index,
    beforeCommit: (put) => writePosition(put, position.current, encodeHistory(history.build())),
    sum: history.sum,
    onScanError: (error) => corruption.notice(error),
  };
  const opened = await openStore(opening).catch(async (error: unknown) => {
    await corruption.settled();
    await closeDisk(disk);
    throw error;
  });
  current = opened;
  log.writes.onWritten((tookMs) => opened.buffered.scaler.logWritten(tookMs));
  try {
    const cluster = new Cluster({ id: log.clusterId, store: opened.buffered });
    await cluster.load();
    const fault = tooManyLearners(cluster.members(), options.learnersMax);
    if (fault !== undefined) options.logger.warn(fault);
    await noteForceFlag(options, disk.dataDir);
    await beginHistory({ options, disk, opened, history });
    const publishedInLog = publishedIn(log.entries, { cluster, applied: disk.position.index });
    await checkBeforeServing(options, { disk, opened, cluster });
    void opened.store.startCheckEnded().then(() => removeUncheckedMark(options, disk.dataDir));
    const forcedIndex = log.entries.findLast(isForcedChange)?.index ?? 0;
    const joinNote = await readJoinNote({ fs: options.fs, dataDir: disk.dataDir });
    const jumpMark = await readJumpMark({ fs: options.fs, dataDir: disk.dataDir });
    const state = { position, history, publishedInLog, forcedIndex, ...jumpMark, joinNote };
    return { options, disk, opened, opening, corruption, cluster, header, ...state };
  } catch (error) {
    await closeMember({ options, disk, opened, corruption });
    throw error;
  }
}

/** Makes the store durable, closes it and the log, and gives the directory free. */
export async function closeMember({
  options,
  disk,
  opened,
  corruption,
}: Pick<MemberParts, "options" | "disk" | "opened" | "corruption">): Promise<void> {
  try {
    opened.watchHub.close();
    await opened.store.close();
    await opened.buffered.close();
  } finally {
    await corruption.settled();
    await removeUncheckedMark(options, disk.dataDir);
    await closeDisk(disk);
  }
}
