/**
 * The owner record, which says which cluster owns the archive. It is never encrypted, so it holds
 * nothing of the store. Whoever changes it creates the next number, and only one writer can. So a
 * sign of life and a restore that takes the archive over can't both succeed.
 */
import type { LogIndex, MainRevision } from "@kvorum/base";
import { type BaseAge, type Check, has, isAge, isCount, isText, isTime } from "./headers.ts";

/**
 * What all members of a cluster have in common, and no other cluster has. The id alone won't do,
 * since a forced start keeps it, and the same flags give the same id again.
 */
export interface ClusterIdentity {
  /** The cluster id, in hexadecimal. */
  readonly id: string;
  /** The revision of its last jump, or 0. It is null while a restored cluster has yet to jump. */
  readonly jump: MainRevision | null;
  /** Its history up to `index`, for `BackupSource.contradicts`. This tells two copies apart. */
  readonly history: string;
  readonly index: LogIndex;
  /** The beginning of its history, which an older copy of its disks has too. */
  readonly birth: string;
}

/** A restore at a start. */
export interface Restore {
  /** The restored revision, before the jump. */
  readonly revision: MainRevision;
  /** When the former cluster had that state; null if the archive doesn't know. */
  readonly stateTimeMs: number | null;
  readonly timeMs: number;
}

export interface RecordedRestore extends Restore {
  readonly timeline: string;
  /**
   * The cluster that it has replaced, until that claims the archive again. An archive without an
   * owner tells only the jump.
   */
  readonly fenced?: (Pick<ClusterIdentity, "jump"> & Partial<ClusterIdentity>) | undefined;
}

export interface OwnerRecord {
  readonly cluster: ClusterIdentity;
  /** The name and the peer URL of the member that wrote the record, and the time by its clock. */
  readonly signer: string;
  readonly timeMs: number;
  /** The owner has stopped, and the archive has all its entries. */
  readonly isReleased: boolean;
  /** The owner's timeline; null until it has one. */
  readonly timeline: string | null;
  /** How far each other timeline is known to be outdated, as `readTips` gives it. */
  readonly settled: Readonly<Record<string, string>>;
  /** The newest restores, oldest first. */
  readonly restores: readonly RecordedRestore[];
  /** As in a segment's header. An idle cluster writes no segment, but its bases age. */
  readonly ages: readonly BaseAge[];
}

const orNull =
  (check: Check): Check =>
  (value) =>
    value === null || check(value);
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
/** Anybody with access to the target can write the record, and its texts reach terminals. */
const isName: Check = (value) => typeof value === "string" && /^[\w-]+$/.test(value);

export function isRestore(value: unknown): value is Restore {
  return has<Restore>(value, { revision: isCount, stateTimeMs: orNull(isTime), timeMs: isTime });
}

const isFenced: Check = (value) =>
  has(value, { jump: orNull(isCount), id: optional(isName), birth: optional(isText) });

export function isOwnerRecord(value: unknown): value is OwnerRecord {
  return has<OwnerRecord>(value, {
    cluster: (cluster) =>
      has<ClusterIdentity>(cluster, {
        id: isName,
        jump: orNull(isCount),
        history: isText,
        index: isCount,
        birth: isText,
      }),
    signer: isText,
    timeMs: isTime,
    isReleased: (flag) => typeof flag === "boolean",
    timeline: orNull(isName),
    settled: (tips) => has(tips, {}) && Object.values(tips as object).every(isText),
    restores: listOf(
      (each) => isRestore(each) && has(each, { timeline: isName, fenced: optional(isFenced) }),
    ),
    ages: listOf(isAge),
  });
}
