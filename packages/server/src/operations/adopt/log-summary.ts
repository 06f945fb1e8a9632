import { decodeProposal } from "@kvorum/api";
import { messageOf } from "@kvorum/base";
import { type ConfChange, decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import {
  type SummaryOptions,
  summarizeWal,
  type WalLocation,
  type WalSummary,
} from "../../data-dir/judge/wal-summary.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import type { WalMetadata } from "../../data-dir/wal/records.ts";
import { revisionBumpOf } from "../../state-machine/apply/revision-bump.ts";

/** The summary of an undamaged WAL, with the entries that concern a change of its owner. */
export interface LogSummary extends WalSummary {
  readonly ids: WalMetadata;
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
  | { readonly kind: "revisionJump" }
  | { readonly kind: "unreadable"; readonly reason: string };

/**
 * Reads and checks the WAL without changing it, and without keeping the entries' data.
 * @throws StorageError, the WAL's damage
 */
export async function summarizeLog(
  location: WalLocation,
  options: Pick<SummaryOptions, "applied" | "chooseStart" | "onEntry">,
): Promise<LogSummary> {
  const events: LogEvent[] = [];
  const onEntry = (entry: Entry): void => {
    options.onEntry?.(entry);
    const { index, term } = entry;
    while ((events.at(-1)?.index ?? 0) >= index) events.pop();
    const content = eventOf(entry);
    if (content !== undefined) events.push({ index, term, ...content });
  };
  const reading = { ...options, onEntry, skipsHistory: true };
  const { entries, collected, ...wal } = await summarizeWal(location, reading);
  if (wal.damage !== undefined) throw wal.damage;
  // A leader's snapshot may have replaced entries, too.
  const kept = events.filter(({ index, term }) => wal.termAt(index) === term);
  return { ...wal, ids: wal.ids!, events: kept };
}

function eventOf({ type, data }: Entry): EventContent | undefined {
  if (type !== EntryType.Normal) {
    const change = decodeConfChange(type, data);
    if (change !== undefined && !("changes" in change)) return { kind: "confChange", change };
    return { kind: "unreadable", reason: "it is a conf change of a kind that etcd never makes" };
  }
  try {
    const proposal = decodeProposal(data);
    if (proposal.other?.revisionJump || revisionBumpOf(proposal) > 0)
      return { kind: "revisionJump" };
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
