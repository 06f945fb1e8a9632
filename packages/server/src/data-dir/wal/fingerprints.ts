// Tells whether a WAL has certain entries, for the backup archive, which keeps no history. A
// proposal has an id of its member, that member's start time and a counter, so two logs with the
// same proposal at one index are equal up to there.
import { createHash } from "node:crypto";
import { WireReader } from "@kvorum/api";
import type { FileSystem, LogIndex, Term } from "@kvorum/base";
import { EntryType } from "@kvorum/raft";
import { decodeEntry } from "../codec/decode-entry.ts";
import { listSegments } from "./read-wal.ts";
import { decodeHardState, RecordType } from "./records.ts";
import { scanSegments } from "./scan.ts";

export interface Fingerprint {
  readonly index: LogIndex;
  readonly term: Term;
  /** 128 bits of the SHA-256 of the entry's data, in hex. */
  readonly hash: string;
}

export interface ComparedWal {
  readonly fs: FileSystem;
  readonly directory: string;
  /** Turns an entry's data into what the other side has hashed. */
  readonly normalize?: (data: Uint8Array) => Uint8Array;
}

/** "unknown": the WAL has none of the entries. */
export type SharedHistory = "same" | "other" | "unknown";

/**
 * Compares the archive's fingerprints with this WAL, which may be in use. The newest entry that
 * both have in the same term decides. One of another term counts only once this WAL has committed
 * it, as it may be replaced until then.
 * @throws StorageError "CORRUPT" | "IO"
 */
export async function compareFingerprints(
  { fs, directory, normalize = (data) => data }: ComparedWal,
  fingerprints: readonly Fingerprint[],
): Promise<SharedHistory> {
  const byIndex = new Map(fingerprints.map((each) => [each.index, each]));
  const indexes = [...byIndex.keys()];
  let newest: { readonly index: LogIndex; readonly isEqual: boolean } | undefined;
  for (const segment of (await listSegments(fs, directory)).toReversed()) {
    if (indexes.every((index) => index < segment.index)) continue;
    /** The first entry of another term that is neither committed nor replaced so far. */
    let disputed: LogIndex | undefined;
    let hasDiverged = false;
    await scanSegments({
      fs,
      directory,
      segments: [segment],
      reusesMemory: true,
      onRecord(record) {
        if (record.type === RecordType.Snapshot) disputed = undefined;
        if (record.type === RecordType.State && disputed !== undefined) {
          hasDiverged ||= decodeHardState(record.data).commit >= disputed;
        }
        if (record.type !== RecordType.Entry) return;
        const { index, term, type, data } = decodeEntry(new WireReader(record.data));
        const theirs = byIndex.get(index);
        if (index <= (disputed ?? 0)) disputed = undefined;
        if (theirs !== undefined && theirs.term !== term) disputed ??= index;
        if (theirs?.term !== term || index < (newest?.index ?? 0)) return;
        newest = {
          index,
          isEqual: type === EntryType.Normal && theirs.hash === hashOf(normalize(data)),
        };
      },
    });
    if (hasDiverged) return "other";
    if (newest !== undefined) return newest.isEqual ? "same" : "other";
    if (indexes.every((index) => index >= segment.index)) break;
  }
  return "unknown";
}

function hashOf(data: Uint8Array): string {
  return createHash("sha256").update(data).digest("hex").slice(0, 32);
}
