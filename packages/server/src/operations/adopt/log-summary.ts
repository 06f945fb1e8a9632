import { decodeProposal } from "@kvorum/api";
import { type FileSystem, type LogIndex, messageOf, type Term } from "@kvorum/base";
import { type ConfChange, decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import { startFor } from "../../boot/take-up-received.js";
import type { Position } from "../../data-dir/position.js";
import { collectWal, readValidSnapshots } from "../../data-dir/wal/read-wal.js";
import type { WalMetadata, WalSnapshot } from "../../data-dir/wal/records.js";
import { revisionBumpOf } from "../../state-machine/apply/revision-bump.js";

/** What the WAL says from the snapshot on that a start would begin with. */
export interface LogSummary {
  readonly metadata: WalMetadata;
  /** Index 0 if there is no snapshot. */
  readonly start: WalSnapshot;
  /** The newest committed snapshot, which may be ahead of the store. */
  readonly newest: Position;
  /** Undefined before the start, and after the last entry. */
  termAt(index: LogIndex): Term | undefined;
  /** In log order. */
  readonly events: readonly LogEvent[];
}

/** An entry that is not an ordinary request. */
export type LogEvent = Position & EventContent;

type EventContent =
  | { readonly kind: "confChange"; readonly change: ConfChange }
  | { readonly kind: "clusterVersion"; readonly version: string }
  /** The target is empty when a downgrade ends. */
  | { readonly kind: "downgrade"; readonly target: string }
  | { readonly kind: "revisionBump" }
  | { readonly kind: "unreadable"; readonly reason: string };

/**
 * Reads and checks the WAL without changing it, and without keeping the entries' data.
 * @param position the store's applied position
 * @param from another snapshot to begin with
 * @throws as `collectWal`
 */
export async function summarizeLog(
  fs: FileSystem,
  directory: string,
  position: Position,
  from?: WalSnapshot,
): Promise<LogSummary> {
  const snapshots = await readValidSnapshots(fs, directory, position.index);
  const start = from ?? startFor(snapshots, position) ?? { index: 0, term: 0 };
  const events: LogEvent[] = [];
  const onEntry = (entry: Entry): void => {
    const { index, term } = entry;
    while ((events.at(-1)?.index ?? 0) >= index) events.pop();
    const content = eventOf(entry);
    if (content !== undefined) events.push({ index, term, ...content });
  };
  const loading = { applied: Number.MAX_SAFE_INTEGER, bytesMax: 0 };
  const { content } = await collectWal({ fs, directory, snapshot: start, loading, onEntry });
  const termAt = (index: LogIndex): Term | undefined =>
    index === start.index ? start.term : content.entries[index - start.index - 1]?.term;
  return {
    metadata: content.metadata,
    start,
    newest: snapshots.reduce((most, each) => (each.index > most.index ? each : most), start),
    termAt,
    // A leader's snapshot may have replaced entries, too.
    events: events.filter(({ index, term }) => termAt(index) === term),
  };
}

function eventOf({ type, data }: Entry): EventContent | undefined {
  if (type !== EntryType.Normal) {
    const change = decodeConfChange(type, data);
    if (change !== undefined && !("changes" in change)) return { kind: "confChange", change };
    return { kind: "unreadable", reason: "it is a conf change of a kind that etcd never makes" };
  }
  try {
    const proposal = decodeProposal(data);
    if (revisionBumpOf(proposal) > 0) return { kind: "revisionBump" };
    const { clusterVersionSet, downgradeInfoSet } = proposal.other ?? {};
    if (clusterVersionSet) return { kind: "clusterVersion", version: clusterVersionSet.ver };
    if (downgradeInfoSet === undefined) return undefined;
    return { kind: "downgrade", target: downgradeInfoSet.enabled ? downgradeInfoSet.ver : "" };
  } catch (error) {
    return { kind: "unreadable", reason: messageOf(error) };
  }
}

/** The events of one kind, in log order. */
export function eventsOf<Kind extends LogEvent["kind"]>(
  { events }: LogSummary,
  kind: Kind,
): Extract<LogEvent, { readonly kind: Kind }>[] {
  return events.filter((event): event is Extract<LogEvent, { kind: Kind }> => event.kind === kind);
}
