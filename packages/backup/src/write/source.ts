import type { LogIndex, MainRevision, Term } from "@kvorum/base";
import type { AppliedState, ApplyRules } from "../format/headers.ts";
import type { ClusterIdentity } from "../format/owner-record.ts";
import type { ProvenEnd } from "./locate.ts";

/**
 * What the archiver needs from a member. Each state that it reports is the one right after a
 * proposal. Empty entries after the last proposal are ignored, since they neither change the store
 * nor identify a history.
 */
export interface BackupSource {
  readonly rules: ApplyRules;
  /** As `OwnerRecord.signer`. */
  readonly signer: string;
  /** Undefined until the member has applied a proposal since it started or installed a snapshot. */
  applied(): AppliedState | undefined;
  /** Undefined unless this member leads. */
  leaderTerm(): Term | undefined;
  /**
   * Resolves when this member has applied all entries that were committed at the time of the call.
   */
  catchUp(signal: AbortSignal): Promise<void>;
  /**
   * The data of one or more applied entries from `first` on, without secrets. The caller owns
   * their memory, and may free it.
   * @returns undefined if the member doesn't have entry `first` any more
   */
  read(first: LogIndex, last: LogIndex): Promise<readonly Uint8Array[] | undefined>;
  /** Whether --force-new-cluster was used after the entry at `index`. Read that entry first. */
  isForcedAfter?(index: LogIndex): boolean;
  /** For a cluster that a restore at a start has begun: `endOfOpening`, which no WAL has. */
  restoredEnd?(): ProvenEnd | undefined;
  /** Undefined until the member has its cluster's data. */
  identity(): ClusterIdentity | undefined;
  /** Whether a `ClusterIdentity`'s `history` or `birth` can't be that of this member's cluster. */
  contradicts(history: string): boolean;
  /** Whether the cluster was restored, forced or salvaged. */
  beganWithData(): boolean;
  /** Asks the member to keep its WAL from `index` on, as far as its limit on the backlog allows. */
  retain(index: LogIndex): Promise<void>;
  timeOf(revision: MainRevision): number | undefined;
  storeBytes(): number;
  openBase(): Promise<BaseStream>;
}

/** A consistent copy of the store, already compressed. */
export interface BaseStream {
  readonly state: AppliedState;
  /** The reader owns each chunk, and may return it with `recycle`. */
  readonly chunks: AsyncIterable<Buffer>;
  recycle(chunk: Buffer): void;
  /** Releases the store, whether or not the chunks were read. */
  close(): Promise<void>;
}

export interface BackupLogger {
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
}
